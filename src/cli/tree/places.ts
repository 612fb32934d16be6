/** Where each command runs. Help shows it, and client/wrong-host.ts enforces it. A test demands an entry for every command. */
import type { Command } from 'commander';
import { pathOf } from './command.ts';

/**
 * - `anywhere`: it needs only a kubeconfig, or nothing. Only these run on macOS and Windows.
 * - `linux`: it needs Linux, but no node. Its name says what it does to this host.
 * - `host`: it acts on this host, also on one that is no node. A user who has only a kubeconfig gets a note first.
 * - `node`: it needs a node's daemon or files. A user who has only a kubeconfig is refused.
 */
export type Place = 'anywhere' | 'linux' | 'host' | 'node';

interface Varying {
  /** For help. */
  text: string;
  of(options: Record<string, unknown>, operands: readonly string[]): Place;
}

const texts: Record<Place, string> = { anywhere: '', linux: 'Needs Linux.', host: 'Acts on this host.', node: 'Needs a node.' };

const all = (place: Place, group: string, names: string): Record<string, Place> =>
  Object.fromEntries(names.split(' ').map((name) => [`${group} ${name}`.trimStart(), place]));

/** These mount a backup, and refuse other users themselves. */
const mounting: Varying = { text: 'Needs root on Linux.', of: () => 'linux' };

export const places: Record<string, Place | Varying> = {
  ...all('anywhere', '', 'status kubeconfig version ui top why what-if history diff restore audit'),
  ...all('anywhere', 'access', 'add renew list revoke'),
  ...all('anywhere', 'alert', 'list'),
  ...all('anywhere', 'backup', 'create list verify resume init'),
  ...all('anywhere', 'backup key', 'show create replace off'),
  ...all('anywhere', 'compose', 'config convert up down ps logs pull stop start restart exec run releases rollback'),
  ...all('anywhere', 'config', 'show'),
  ...all('anywhere', 'image', 'list import remove prune'),
  ...all('anywhere', 'key', 'rotate'),
  ...all('anywhere', 'manifests', 'prune'),
  ...all('anywhere', 'member', 'list add remove reboot promote demote auto'),
  ...all('anywhere', 'migrate', 'check-ingresses export import'),
  ...all('anywhere', 'setup', 'addresses backups alerts heartbeat dismiss'),
  ...all('anywhere', 'token', 'create list revoke'),
  ...all('anywhere', 'upgrade', 'check start status pause resume rollback'),
  ...all('anywhere', 'volume', 'list purge move mirror accept-loss verify resolve evacuate import'),
  ...all('anywhere', 'volume backup', 'create list restore'),

  ...all('linux', '', 'install up'),
  ...all('linux', 'config', 'check'),
  ...all('linux', 'dev', 'up down ports status kill stop start move pause resume stall fill free cut slow-disk heal shell load'),
  ...all('linux', 'dev image', 'import'),
  'volume backup list-files': mounting,
  'volume backup copy-files': mounting,

  ...all('host', '', 'uninstall'),
  ...all('host', 'backup', 'restore'),
  ...all('node', 'image', 'export pin unpin'),

  doctor: {
    text: '--bundle acts on this host.',
    // Root may want the bundle of a host that has failed to become a node.
    of: ({ bundle, host }) => (bundle ? (process.getuid?.() === 0 ? 'host' : 'node') : host ? 'linux' : 'anywhere'),
  },
  logs: {
    text: 'The last need a node.',
    of: ({ list, grep, since, until }, operands) =>
      (list ?? grep ?? since ?? until ?? operands[0]) === undefined ? 'node' : 'anywhere',
  },
  // Scripts run it before they install.
  reset: { text: texts.node, of: ({ yes }) => (yes ? 'host' : 'node') },
  // Other nodes' disks can be recovered on any host, and with -o json the command reports its own failure.
  'quorum recover': { text: texts.node, of: ({ from, output }) => (from || output ? 'host' : 'node') },
};

const entryOf = (command: Command) => places[pathOf(command)];

/** For a parsed command. */
export function placeOf(command: Command): Place {
  const entry = entryOf(command) ?? 'linux';
  return typeof entry === 'string' ? entry : entry.of(command.opts(), command.args);
}

/** '' for a group, and for a command that runs anywhere. The description of `dev` covers its commands. */
export function placeText(command: Command): string {
  if (pathOf(command).startsWith('dev ')) return '';

  const entry = entryOf(command) ?? 'anywhere';
  return typeof entry === 'string' ? texts[entry] : entry.text;
}
