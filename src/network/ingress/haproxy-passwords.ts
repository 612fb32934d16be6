/** The hashes for passwords.lua, and the command of the process that checks the costly ones. Pure. */
import { namedArguments, perlProgram } from '../../host/linux/perl/programs.ts';
import type { UserList } from '../../routing/model.ts';
import { luaText } from './haproxy-lua.ts';
import type { HaproxySettings } from './haproxy-settings.ts';
import { root } from './haproxy-streams.ts';

export const hashesFile = 'hashes.lua';
export const cryptProgram = perlProgram('passwords.pl');

/** A yescrypt hash names the memory that it takes: 16 MiB by default. With more than this, no password matches. */
const memoryKibMax = 1280 * 1024;

const socketPath = ({ inner }: Pick<HaproxySettings, 'inner'>) => `${inner}-crypt`;

/** passwords.lua computes Apache's formats itself. */
export const hasCryptHashes = (lists: readonly UserList[]): boolean =>
  lists.some(({ users }) => users.values().some((hash) => !/^(\$apr1|\{)/.test(hash)));

export function hashesText(lists: readonly UserList[], settings: Pick<HaproxySettings, 'inner'>): string {
  const entries = lists.flatMap(({ name, users }) => [...users].map(([user, hash]) => [`${name}:${user}`, hash] as const));
  return `hashes = ${luaText(Object.fromEntries(entries))}\ncryptSocket = ${luaText(socketPath(settings))}\n`;
}

/** The arguments of `sh` that start passwords.pl. */
export const cryptArguments = (settings: Pick<HaproxySettings, 'inner' | 'uid'>): string[] => [
  '-c',
  `ulimit -v ${memoryKibMax}; ulimit -n $(ulimit -Hn); exec perl "$0" "$@"`,
  cryptProgram,
  ...namedArguments({ socket: root + socketPath(settings), user: settings.uid ?? 'haproxy' }),
];
