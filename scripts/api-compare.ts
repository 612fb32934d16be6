/**
 * `npm run test:long -- api-compare FILE…` prints the differences between Kontiki's API and a Kubernetes release's. The files
 * come from api/openapi-spec and api/discovery of its source: OpenAPI v2, v3, aggregated discovery. Exits with 1 on any
 * difference that data/api-exceptions.tsv does not list.
 */
import { readFileSync } from 'node:fs';
import { type ApiDescription, describeApi, joinDescriptions } from './api-compare/description.ts';
import { differences, printed } from './api-compare/differences.ts';
import { apiExceptions } from './api-compare/exceptions.ts';
import { ownApi } from './api-compare/own-api.ts';

function read(file: string): ApiDescription {
  try {
    const description = describeApi(JSON.parse(readFileSync(file, 'utf8')));
    if (description) return description;
    console.error(`${file} is neither an OpenAPI document nor an aggregated discovery document`);
  } catch (error) {
    console.error(`${file} cannot be read: ${(error as Error).message}`);
  }
  process.exit(2);
}

const files = process.argv.slice(2);
if (files.length === 0) {
  console.error('usage: npm run test:long -- api-compare FILE…, such as api/openapi-spec/swagger.json of Kubernetes');
  process.exit(2);
}
const forms = Map.groupBy(files.map(read), ({ form }) => form);
let count = 0;
for (const [form, parts] of forms) {
  const found = differences(joinDescriptions(form, parts), ownApi(form), apiExceptions());
  count += found.length;
  console.log(`${form}: ${found.length} differences`);
  if (found.length > 0) console.log(printed(found));
}
process.exitCode = count === 0 ? 0 : 1;
