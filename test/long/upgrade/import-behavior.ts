/** Observes the changed default `migrate-import`. */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { newRecoveryKey } from '../../../src/backup/encryption.ts';
import { keyFileOf, saveArchive } from '../../../src/cli/migrate/archive.ts';
import { version } from '../../../src/lib/version.ts';
import { csiDrivers } from '../../../src/machinery/resources/resources.ts';
import { execute } from '../../support/lab.ts';
import { archiveOf, entry } from '../../unit/cli/migrate/fixtures.ts';
import type { Target } from './behavior-setup.ts';

export async function leavesOutLonghorn({ lab, nodeName }: Target): Promise<boolean | undefined> {
  // This release's command does not import into an earlier cluster.
  const running = await lab.ok(['get', 'node', nodeName, '-o=jsonpath={.status.nodeInfo.kubeletVersion}']);
  if (!running.includes(`+kontiki${version}`)) return undefined;

  const dir = mkdtempSync(join(lab.dir, 'export-'));
  const { secret, recipient } = await newRecoveryKey();
  writeFileSync(keyFileOf(dir), `${secret}\n`, { mode: 0o600 });
  await saveArchive(dir, { ...archiveOf(entry(csiDrivers, 'driver.longhorn.io', { spec: {} })), recipient });

  const words = ['migrate', 'import', dir, '--dry-run', '-o', 'json', '--kubeconfig', lab.asAdministrator.KUBECONFIG];
  const { code, stdout, stderr } = await execute('./kontiki', words);
  assert.is(code, 0, stderr);
  return JSON.parse(stdout).create.length === 0;
}
