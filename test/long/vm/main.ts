/** `npm run test:long -- vm [--part 1/2] [PATH…]`: runs tests in the VM of test/system/vm, with Debian 13's programs. */
import { globSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { Vm } from '../../system/vm/support/vm.ts';
import { guestPackages, mainPaths, unsupported } from './selection.ts';

/** A minute more than run-file.sh allows. */
const fileTimeoutMs = 40 * 60_000;

/** `path` is below test/system, or is `vm`, or a file of it, for this directory. */
function filesAt(path: string): string[] {
  const root = path.split('/')[0] === 'vm' ? 'test/long' : 'test/system';
  const found = globSync(`${root}/${path.endsWith('.test.ts') ? path : `${path}/*.test.ts`}`).sort();
  if (found.length === 0) throw new Error(`there are no tests at ${root}/${path}`);
  return found.filter((file) => file.endsWith(path) || !unsupported.some((one) => file.endsWith(one)));
}

const { values, positionals: paths } = parseArgs({
  allowPositionals: true,
  options: { part: { type: 'string', default: '1/1' } },
});
const [part = 0, partCount = 0] = values.part.split('/').map(Number);
const files = (paths.length > 0 ? paths : mainPaths).flatMap(filesAt).filter((_, index) => index % partCount === part - 1);
if (files.length === 0) throw new Error(`--part ${values.part} selects no file; use a value such as 1/2`);

const vm = new Vm(guestPackages);
let failed = 0;
// The current file then fails, which ends the run and removes the VM's disk.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => void vm.cutPower());

try {
  await vm.boot();
  for (const file of files) {
    const startedMs = performance.now();
    const { status, output } = await vm.run(`bash test/long/vm/run-file.sh ${file}`, fileTimeoutMs);
    console.log(`${status === 0 ? 'ok  ' : 'FAIL'} ${file} (${Math.round((performance.now() - startedMs) / 1_000)} s)`);
    if (status !== 0) failed++;
    if (status !== 0 || output.includes('left open:')) console.log(output);
  }
} finally {
  await vm.close();
}

console.log(`${files.length - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
