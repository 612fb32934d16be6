/**
 * A separate process for one task. A network disk whose server is away holds whoever uses it inside the kernel: that must not be the daemon.
 * Argument: a BackupTask as JSON; standard input: the snapshot; standard output: the outcome as JSON. On failure exit code 1 and a message on
 * standard error.
 */
import { errorMessage } from '../../../lib/errors.ts';
import { trustSystemAuthorities } from '../../../lib/system-trust.ts';
import { unmarked } from './end-marker.ts';
import { type BackupTask, runTask } from './tasks.ts';

try {
  trustSystemAuthorities();
  const content = unmarked(process.stdin as AsyncIterable<Uint8Array>);
  const outcome = await runTask(JSON.parse(process.argv[2] ?? '') as BackupTask, content);
  process.stdout.write(JSON.stringify(outcome));
} catch (error) {
  process.stderr.write(errorMessage(error));
  process.exitCode = 1;
}
