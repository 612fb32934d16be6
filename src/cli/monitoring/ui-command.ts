/** `kontiki ui`: a one-time sign-in link to the dashboard. */

import { execFile } from 'node:child_process';
import { mkdir, writeFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Command } from 'commander';
import { counted } from '../../machinery/values/words.ts';
import { type AccessOptions, withAccess, withApi } from '../client/api-access.ts';
import { say } from '../terminal/output.ts';
import { stderr, stdout } from '../terminal/streams.ts';

interface UiOptions extends AccessOptions {
  signOut?: boolean;
  open: boolean;
}

export function addUiCommand(program: Command): void {
  withAccess(program.command('ui').description('open the dashboard, signed in as you'))
    .option('--no-open', 'only print the link')
    .option('--sign-out', 'sign out of all your sessions, on all devices')
    .addHelpText('after', help)
    .topic('Monitoring and troubleshooting', 1)
    .runs('anywhere')
    .examples('kontiki ui', 'kontiki ui --no-open')
    .action(ui);
}

const help = `
The link works once and expires after 15 minutes. Your browser warns about the certificate until it trusts the cluster's CA:
kubectl config view --minify --raw -o 'jsonpath={.clusters[0].cluster.certificate-authority-data}' | base64 -d > kontiki-ca.crt`;

async function ui(options: UiOptions): Promise<void> {
  await withApi(options, async ({ url, request }) => {
    if (options.signOut) {
      const { ended } = await request<{ ended: number }>('DELETE', '/ui/session?all');
      return say(`signed out of ${counted(ended, 'session')}`);
    }
    const { code } = await request<{ code: string }>('POST', '/ui/codes');
    const link = new URL(`/ui/#code=${code}`, url).href;
    stdout.write(`${link}\n`);
    if (options.open && hasDesktop()) await openInBrowser(link);
  });
}

/** By `process.platform`. Default: xdg-open. */
const openers: Record<string, [string, ...string[]]> = { darwin: ['open'], win32: ['rundll32', 'url.dll,FileProtocolHandler'] };

const hasDesktop = () => process.platform in openers || Boolean(process.env.DISPLAY || process.env.WAYLAND_DISPLAY);

/** The browser gets a private file that redirects to the link, since every local user can read its arguments. */
async function openInBrowser(link: string): Promise<void> {
  const directory = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'kontiki');
  const file = join(directory, 'sign-in.html');
  try {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    await writeFile(file, `<!doctype html><meta http-equiv="refresh" content="0;url=${link}">\n`, { mode: 0o600 });
    const [opener, ...args] = openers[process.platform] ?? ['xdg-open'];
    await promisify(execFile)(opener, [...args, file], { timeout: 5_000 });
  } catch {
    // The link is already printed, so this is not an error.
    stderr.write('failed to launch a browser: open the link yourself\n');
  }
}
