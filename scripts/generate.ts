/** `npm run generate`: writes generated files. Without an argument, the API schemas in dist/ and then the reference pages, which need them. */
import { install, nodeScript, runSteps } from './steps.ts';
import { assemblerPackages } from './test-host.ts';

const [target, ...args] = process.argv.slice(2);
const schemas = nodeScript('scripts/generate-schemas.ts', ...args);
const pages = [
  'scripts/generate-reference.ts',
  'scripts/limits/page.ts',
  'scripts/names/pages.ts',
  'test/system/ingress-oracle/page.ts',
];

if (target === undefined) runSteps([schemas, ...pages.map((script) => nodeScript(script))]);
else if (target === 'schemas') runSteps([schemas]);
else if (target === 'budget') runSteps([schemas, nodeScript('test/simulator/costs/main.ts', '--write')]);
else if (target === 'machine-code') runSteps([install(...assemblerPackages), nodeScript('scripts/assemble.ts')]);
else if (target === 'times') runSteps([nodeScript('scripts/record-times.ts', ...args)]);
else if (target === 'screenshots') runSteps([install('chromium', 'pngquant'), nodeScript('scripts/screenshots.ts', ...args)]);
else {
  console.error(
    `unknown target "${target}"; usage: npm run generate [-- schemas | budget | machine-code | times FILE | screenshots [NAME…]]`,
  );
  process.exitCode = 2;
}
