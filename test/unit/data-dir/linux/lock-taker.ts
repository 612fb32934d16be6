/** Run by lock.test.ts as a starting daemon: takes a data directory's lock on demand, prints the result, and holds it. */
import { once } from 'node:events';
import { pathsOf } from '../../../../src/config/config.ts';
import { parseConfig } from '../../../../src/config/linux/load.ts';
import { takeLock } from '../../../../src/data-dir/linux/lock.ts';
import { errorCode } from '../../../../src/lib/errors.ts';

const paths = pathsOf(parseConfig(`{dataDir: ${process.argv[3]}}`, 'test').dataDir);
process.stdout.write('ready\n');
await once(process.stdin, 'data');
try {
  takeLock(paths);
  process.stdout.write('taken\n');
} catch (error) {
  process.stdout.write(`${errorCode(error)}\n`);
}
