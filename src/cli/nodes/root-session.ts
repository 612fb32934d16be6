/** Starts a script as root on another host: directly, with sudo or with doas, with or without a password. */

import { createInterface } from 'node:readline';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { askHidden } from '../terminal/hidden-input.ts';
import { SshSession } from './ssh-session.ts';

/** The time for ssh's own prompts, as sshd's LoginGraceTime. Then the host is given up. */
const loginMs = 120_000;
/** A pipe that gives no password within this time is taken to have none. */
const pipedPasswordMs = 10_000;
/** doas reads its password only from a terminal, and its prompt cannot be chosen. */
const doasPrompt = /password[^\n]*: ?$/i;

/** It must travel as one line, since csh allows no line break in quotes. `say KIND TEXT` sends a message. */
const oneLine = (body: string) =>
  `id=$1; shift; say() { printf "<%s %s>%s</%s>" "$id" "$1" "$2" "$id"; }; answer() { say "$@"; exit; };
  [ ! -t 0 ] || stty raw -echo -iexten; ${body}`.replaceAll(/\n */g, ' ');

/**
 * The first line of input is sent before the login, and the second after it. So a startup file that reads one is detected, and
 * cannot block the session.
 */
const becomeRoot = oneLine(`
  say login "";
  read -r line; [ "$line" = first ] || answer consumed "";
  read -r line;
  [ "$(id -u)" != 0 ] || exec "$@";
  sudo=$(LC_ALL=C sudo -n sh -c : 2>&1 </dev/null) && exec sudo -n "$@";
  doas=$(LC_ALL=C doas -n sh -c : 2>&1 </dev/null) && exec doas -n "$@";
  case $doas in *required*) [ -t 0 ] || answer terminal ""; say doas ""; exec doas "$@" ;; esac;
  command -v sudo >/dev/null || answer unprivileged "";
  case $sudo in *tty*) [ -t 0 ] || answer terminal "" ;; esac;
  exec sudo -S -p "<$id password></$id>" "$@"`);

/** Resolves with the password for `tool` on a host. `isRetry`: the last one was wrong. Throws CliError if there is none. */
export type AskPassword = (target: string, tool: string, isRetry: boolean) => Promise<string>;

/** Asks on the terminal, for each host. Without a terminal, the first line of standard input is the password for all hosts. */
export function passwordSource(): AskPassword {
  let piped: Promise<string> | undefined;
  return async (target, tool, isRetry) => {
    const { isTTY } = process.stdin;
    if (isRetry && !isTTY) throw commandFailed(`${tool} rejected the password from standard input`);
    if (!isTTY) piped ??= firstLine();
    const password = await (piped ?? askHidden(`${isRetry ? 'Wrong password. ' : ''}[${tool}] password for ${target}: `));
    if (password) return password;
    throw usageError(`${tool} asks for a password: type it in a terminal, pass it on standard input, or log in as root`);
  };
}

async function firstLine(): Promise<string> {
  const lines = createInterface({ input: process.stdin, signal: AbortSignal.timeout(pipedPasswordMs) });
  const line = await new Promise<string>((resolve) => lines.once('line', resolve).once('close', () => resolve('')));
  lines.close();
  // An open pipe would keep this process running.
  process.stdin.destroy();
  return line;
}

/** Resolves when `script` runs as root, with `words` as its arguments. It can use `$id`, `say` and `answer`. Throws CliError. */
export async function openRootSession(
  target: string,
  script: string,
  words: readonly string[],
  askPassword: AskPassword,
  hasTerminal = false,
): Promise<SshSession> {
  const asRoot = oneLine(`say root ""; ${script}`);
  const command = (id: string) => ['sh', '-c', becomeRoot, 'sh', id, 'sh', '-c', asRoot, 'sh', id, ...words];
  const session = new SshSession(target, command, hasTerminal);
  try {
    if (await logIn(session, (tool, isRetry) => askPassword(target, tool, isRetry))) return session;
  } catch (error) {
    await session.close();
    throw error;
  }
  await session.close();
  if (hasTerminal) throw commandFailed('sudo or doas needs a terminal, but sshd refuses one (PermitTTY): log in as root');
  return openRootSession(target, script, words, askPassword, true);
}

/** Resolves with false if the host needs a terminal. */
async function logIn(session: SshSession, askPassword: (tool: string, isRetry: boolean) => Promise<string>): Promise<boolean> {
  let tool: 'sudo' | 'doas' | undefined;
  let isRetry = false;
  session.send('first');
  for (;;) {
    const { kind, text } = await session.next(loginMs, tool === 'doas' ? doasPrompt : undefined);
    switch (kind) {
      case 'login':
        tool = 'sudo';
        session.send('second');
        break;
      case 'doas':
        tool = 'doas';
        break;
      case 'password':
        session.send(await askPassword(tool ?? 'sudo', isRetry));
        isRetry = true;
        break;
      case 'root':
      case 'terminal':
        return kind === 'root';
      case 'consumed':
        throw commandFailed('a startup file of the login shell reads standard input: run that part only in interactive shells');
      case 'unprivileged':
        throw commandFailed('the SSH user is not root, and can use neither sudo nor doas: log in as root');
      default:
        throw commandFailed(`${tool ? 'cannot become root' : 'cannot run a command over SSH'}: ${text}`);
    }
  }
}
