/** Runs checks in an emulated VM, whose console prints `ok   name` or `FAIL name` for each, and exits with the result. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { errorMessage } from '../../src/lib/errors.ts';

/** The last line of a VM that has completed its checks. */
export const lastLine = 'guest ended with 0';

/** `boot` gets a directory for the VM's files, and resolves when the VM exits. */
export async function countChecks(
  minutesMax: number,
  boot: (dir: string, signal: AbortSignal, onLine: (line: string) => void) => Promise<void>,
): Promise<void> {
  const stop = new AbortController();
  // `timeout` sends it twice.
  for (const name of ['SIGINT', 'SIGTERM'] as const) process.on(name, () => stop.abort(new Error(`${name} came`)));
  const signal = AbortSignal.any([stop.signal, AbortSignal.timeout(minutesMax * 60_000)]);
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-emulated-'));
  let passed = 0;
  let failed = 0;
  let ended = false;
  try {
    await boot(dir, signal, (line) => {
      console.log(line);
      if (line.startsWith('ok   ')) passed++;
      if (line.startsWith('FAIL ')) failed++;
      if (line === lastLine) ended = true;
    });
  } catch (error) {
    console.log(`FAIL the VM: ${errorMessage(error)}`);
    failed++;
  } finally {
    rmSync(dir, { recursive: true });
  }
  if (!ended && failed === 0) {
    console.log('FAIL the VM did not come to the end of its checks');
    failed++;
  }
  console.log(`${passed} passed, ${failed} failed`);
  process.exitCode = failed === 0 && passed > 0 ? 0 : 1;
}
