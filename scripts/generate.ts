/** `npm run generate`: writes generated files. Without an argument, the API schemas in dist/ and then the reference pages, which need them. */
import { install, nodeScript, runSteps } from './steps.ts';

const [target, ...args] = process.argv.slice(2);
const schemas = nodeScript('scripts/generate-schemas.ts', ...args);

if (target === undefined) runSteps([schemas, nodeScript('scripts/generate-reference.ts'), nodeScript('scripts/limits/page.ts')]);
else if (target === 'schemas') runSteps([schemas]);
else if (target === 'screenshots') runSteps([install('chromium', 'pngquant'), nodeScript('scripts/screenshots.ts', ...args)]);
else {
  console.error(`unknown target "${target}"; usage: npm run generate [-- schemas | screenshots [NAME…]]`);
  process.exitCode = 2;
}
