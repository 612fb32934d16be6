import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { namedArguments, perlProgram } from '../../../host/linux/perl/programs.ts';
import { namedCalls } from '../../../host/linux/perl/system-call-table.ts';

const program = perlProgram('return-pages.pl');

/** Pages out the Node.js binary. What is still needed is faulted in again. */
export async function returnPages(): Promise<void> {
  const args = namedArguments({ pid: process.pid, ...namedCalls('pidfd_open', 'process_madvise') });
  await promisify(execFile)('perl', [program, ...args]);
}
