import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const program = fileURLToPath(new URL('./return-pages.pl', import.meta.url));

/** Pages out the Node.js binary. What is still needed is faulted in again. */
export async function returnPages(): Promise<void> {
  await promisify(execFile)('perl', [program, String(process.pid)]);
}
