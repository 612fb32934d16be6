/** The dashboard's page of backups in a real browser. */

import { join, resolve } from 'node:path';
import { peerOf } from '../../../src/local-cluster/state/state.ts';
import { openBrowser, signInLink } from '../../support/browser.ts';
import { execute, type Lab, type Outcome } from '../../support/lab.ts';

/** Clicks "Back up now", and returns the command that the new point shows for this PVC, NAMESPACE/NAME. */
export async function backUpInBrowser(lab: Lab, claim: string): Promise<string> {
  const browser = await openBrowser(lab);
  try {
    const page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
    page.setDefaultTimeout(240_000);
    await page.goto((await signInLink(lab, 1)).replace('#', 'backups#'));
    await page.getByRole('button', { name: 'Back up now' }).click();

    const outcome = await page
      .getByRole('region', { name: 'Tasks' })
      .getByText(/^(Saved|Failed)/)
      .textContent();
    const [name] = /\S+\.snapshot/.exec(outcome?.startsWith('Saved') ? outcome : '') ?? [];
    if (!name) throw new Error(`the page says: ${outcome}`);

    const point = page.getByRole('group', { name });
    await point.locator('summary').click();
    await point.getByLabel('Restore one PVC').selectOption({ label: claim });
    await point.locator('p time').waitFor();
    return (await point.locator('code', { hasText: `--of ${claim.split('/')[1]} ` }).textContent()) ?? '';
  } finally {
    await browser.close();
  }
}

/** Runs a command of the dashboard in a shell, with the first node's configuration, in the directory that has recovery.key. */
export function runShown(lab: Lab, command: string): Promise<Outcome> {
  const env = {
    ...lab.asAdministrator,
    PROGRAM: resolve('kontiki'),
    CONFIG: join(peerOf(lab.state, '1').dataDir, '../config.yaml'),
  };
  const script = `kontiki() { "$PROGRAM" "$@" --config "$CONFIG"; }; cd "$0" && ${command}`;
  return execute('sh', ['-c', script, lab.dir], { env });
}
