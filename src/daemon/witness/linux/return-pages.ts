import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const program = fileURLToPath(new URL('./return-pages.pl', import.meta.url));

/** Returns what this process has in memory of Node.js itself to the machine. It reads again what it still needs. */
export async function returnPages(): Promise<void> {
  await promisify(execFile)('perl', [program, String(process.pid)]);
}
