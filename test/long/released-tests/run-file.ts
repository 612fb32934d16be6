/** Runs one test file of a release, and removes the local clusters that it leaves. */
import { execFileSync } from 'node:child_process';
import { chmodSync, globSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { patternOfFiles, uvuSuite } from '../../../scripts/suites.ts';
import { type Outcome, runSuite } from '../../../scripts/test-process.ts';
import { removeScratchSync } from '../../../src/lib/removal.ts';
import { labExists } from '../../../src/local-cluster/state/state.ts';

export async function runFile(tree: string, file: string): Promise<Outcome> {
  const paths = [`test/system/${file}.test.ts`];
  const suite = uvuSuite(file, 'system', 'test/system', patternOfFiles('test/system', paths), paths);

  // Short, since sockets are created below it. Some tests change their user.
  const scratch = mkdtempSync(join(tmpdir(), 'k'));
  chmodSync(scratch, 0o755);

  // A pass is recorded for the whole file, so no test may be left out by TEST_NAME.
  const env = { TMPDIR: scratch, KUBECONFIG: undefined, TEST_NAME: undefined };
  const outcome = await runSuite({ ...suite, command: ['env', '--chdir', tree, ...suite.command] }, env);

  for (const dir of globSync(join(scratch, 'ktk-*/')).filter(labExists)) execFileSync('./kontiki', ['dev', 'down', '--dir', dir]);
  removeScratchSync(scratch);
  return outcome;
}
