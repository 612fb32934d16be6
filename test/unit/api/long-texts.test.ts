/**
 * Megabyte strings that are valid nowhere. These tests finish only if no check is quadratic in the length; one such request would
 * block the API for hours.
 */

import * as assert from 'uvu/assert';
import { ruleAllowsPath } from '../../../src/api/access/rbac/rules.ts';
import { fitsFormat } from '../../../src/api/custom-resources/formats.ts';
import { parseJsonPath } from '../../../src/api/custom-schemas/json-path.ts';
import { certificateSigningRequestKind } from '../../../src/api/kinds/access/certificate-signing-request.ts';
import { resourceQuotaKind } from '../../../src/api/kinds/cluster/resource-quota.ts';
import { validateResourceReference } from '../../../src/api/kinds/pods/env-validation.ts';
import { CelBudget, CelEnvironment, celTypes } from '../../../src/cel/index.ts';
import { rolesOf } from '../../../src/controllers/csi/side-cars.ts';
import { trimTrailingSlashes } from '../../../src/lib/text/slashes.ts';
import { readYaml } from '../../../src/machinery/bodies/yaml-text.ts';
import { attempt } from '../../../src/routing/errors.ts';
import { pathOf } from '../../../src/routing/paths.ts';
import { test } from '../../support/uvu.ts';

const long = (part: string) => part.repeat(1_000_000 / part.length);

const request = (text: string) =>
  ({ metadata: { name: 'a' }, spec: { signerName: 'example.com/a', request: Buffer.from(text).toString('base64') } }) as never;
const refusesQuotes = (quote: string) => () => assert.is(parseJsonPath(`[${quote}\\${long(`\\\\]\\`)}`), undefined);
const cel = new CelEnvironment({ variables: { text: celTypes.string } });
const refusesIn = (expression: string) => () =>
  assert.throws(
    () => cel.compile(expression).evaluate({ text: `${long('1')}!` }, new CelBudget(1e9)),
    /conversion|parse|convert/,
  );

const checks: Record<string, () => void> = {
  'slashes in paths': () => assert.is(trimTrailingSlashes(`${long('/')}a//`), `${long('/')}a`),
  'stars in roles': () =>
    assert.not(ruleAllowsPath({ nonResourceURLs: [`${long('*')}a*`], verbs: ['*'] }, { verb: 'get', path: '/a' })),
  'digits in durations': () => assert.not(fitsFormat(`${long('1')}!`, 'duration')),
  'digits in the function duration': refusesIn('duration(text)'),
  'digits in the function double': refusesIn('double(text)'),
  'certificate requests that never end': () =>
    assert.ok(certificateSigningRequestKind.validate!(request(long('-----BEGIN CERTIFICATE REQUEST-----'))).length > 0),
  'resources of containers': () => assert.is(validateResourceReference({ resource: `${long('.hugepages-s')}\n` }, 'a').length, 1),
  'images of containers': () =>
    assert.equal(rolesOf({ containers: [{ name: long('csi-'), image: `a${long(':')}/${long('@')}\n${long(':')}/\nb` }] }), []),
  'scopes of quotas': () => {
    const spec = { scopes: long('a').split('') };
    assert.is(resourceQuotaKind.validate!({ metadata: { name: 'a', namespace: 'a' }, spec } as never).length, 1);
  },
  'carriage returns in YAML': () => assert.throws(() => readYaml(`a: [${long(' \r')}x: {`), /^yaml: /),
  'backslashes in the paths of columns': refusesQuotes("'"),
  'backslashes in the paths of columns, quoted twice': refusesQuotes('"'),
  'spaces in the filters of columns': () => assert.is(parseJsonPath(`.a[?(@.b${long(' ')}c)]`), undefined),
  'spaces in the comparisons of columns': () =>
    assert.equal(parseJsonPath(`.a[?(@.b ${long(' ')}== 1 )]`)?.({ a: [{ b: 1 }] }), [{ b: 1 }]),
  'brackets in the paths of Ingresses': () => assert.ok(attempt(() => pathOf(`/${long('(')}`, false))),
};

for (const [what, check] of Object.entries(checks)) test(what, check);

test.run();
