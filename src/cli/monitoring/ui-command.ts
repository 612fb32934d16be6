/** `kontiki ui`: a one-time sign-in link to the dashboard. */

import { execFile } from 'node:child_process';
import type { Command } from 'commander';
import { counted } from '../../machinery/words.ts';
import { type AccessOptions, withAccess, withApi } from '../client/api-access.ts';
import { say } from '../terminal/output.ts';

interface UiOptions extends AccessOptions {
  signOut?: boolean;
  open: boolean;
}

export function addUiCommand(program: Command): void {
  withAccess(program.command('ui').description('open the dashboard, signed in as you'))
    .option('--no-open', 'only print the link')
    .option('--sign-out', 'sign out of all your sessions, on all devices')
    .addHelpText('after', help)
    .action(ui);
}

const help = `
The link works once and expires after 15 minutes. Your browser warns about the certificate until it trusts the cluster's CA:
kubectl config view --minify --raw -o 'jsonpath={.clusters[0].cluster.certificate-authority-data}' | base64 -d > kontiki-ca.crt`;

async function ui(options: UiOptions): Promise<void> {
  await withApi(options, async ({ url, ask }) => {
    if (options.signOut) {
      const { ended } = await ask<{ ended: number }>('DELETE', '/ui/session?all');
      return say(`signed out of ${counted(ended, 'session')}`);
    }
    const { code } = await ask<{ code: string }>('POST', '/ui/codes');
    const link = new URL(`/ui/#code=${code}`, url).href;
    process.stdout.write(`${link}\n`);
    if (options.open && hasDesktop()) await opened(link);
  });
}

const hasDesktop = () => Boolean(process.env.DISPLAY || process.env.WAYLAND_DISPLAY);

/** The link is already printed, so failing to open it is not an error. */
function opened(link: string): Promise<void> {
  return new Promise((resolve) => {
    execFile('xdg-open', [link], { timeout: 5_000 }, (error) => {
      if (error) process.stderr.write('failed to launch a browser: open the link yourself\n');
      resolve();
    });
  });
}
