/** Runs Debian's git for one repository: bounded in time and size, without hooks, submodules or user configuration. */

import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { spawn } from '../../../host/linux/processes/spawn.ts';
import { tolerating } from '../../../lib/errors.ts';
import { proxyFor, proxyVariables } from '../../../lib/net/proxy.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { oomScores, withOomScore } from '../../../lib/process/oom-score.ts';
import { removeScratchSync } from '../../../lib/removal.ts';
import { bothEnds } from '../../../lib/text/reason-text.ts';
import { sizeText } from '../../../lib/text/size-text.ts';
import { gitFailureText } from './git-failure.ts';

/** The credentials for a Git server. */
export interface Access {
  /** A private key for SSH. */
  key?: string;
  /** The server's SSH host keys. No other key is trusted. */
  knownHosts?: string;
  username?: string;
  password?: string;
}

/** The largest pack, in blocks of 512 bytes as `ulimit` counts: 256 MiB. */
const fileBlocksMax = 512 * 1024;
const outputBytesMax = 64 << 20;
/** A longer error output loses its middle. */
const problemMax = 16_384;

const settings = `[core]
	hooksPath = /dev/null
	fsmonitor = false
[protocol]
	allow = never
[protocol "https"]
	allow = always
[protocol "http"]
	allow = always
[protocol "ssh"]
	allow = always
[protocol "file"]
	allow = always
[fetch]
	unpackLimit = 1
	recurseSubmodules = false
[init]
	defaultObjectFormat = sha1
[gc]
	auto = 0
[maintenance]
	auto = false
[safe]
	directory = *
`;

/** Passes the credentials without arguments, which other users could read. GIT_ASKPASS would get the user name in one. */
const credentialHelper = `[credential]
	helper = "!f() { test $1 != get || cat ~/credentials; }; f"
`;

const firstLine = (text: string) => text.split(/[\r\n]/)[0];

const passedOn = ['PATH', 'GIT_SSL_CAINFO'];

export type GitSession = Pick<Git, 'run' | 'close'>;

export class Git {
  /** A private home directory, deleted with this session. */
  readonly #home: string;
  readonly #environment: Record<string, string>;
  readonly #secret: string;

  /** `dir`: a writable directory. */
  constructor(dir: string, { key, knownHosts = '', username = 'git', password }: Access) {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    this.#home = mkdtempSync(join(dir, 'fetch-'));
    // With an empty password, the user name is a token.
    this.#secret = firstLine(password === '' ? username : (password ?? '')) ?? '';
    const write = (name: string, content: string, mode = 0o600) => {
      const file = join(this.#home, name);
      writeFileSync(file, content, { mode });
      return file;
    };

    write('.gitconfig', password === undefined ? settings : settings + credentialHelper);
    if (password !== undefined) write('credentials', `username=${firstLine(username)}\npassword=${firstLine(password)}\n`);

    const hosts = write('known_hosts', `${knownHosts.trimEnd()}\n`);
    const identity = key === undefined ? 'none' : write('ssh-privatekey', `${key.trimEnd()}\n`);
    const options = {
      BatchMode: 'yes',
      ConnectTimeout: '10',
      IdentitiesOnly: 'yes',
      IdentityFile: identity,
      StrictHostKeyChecking: 'yes',
      UserKnownHostsFile: hosts,
    };
    const ssh = ['ssh', '-F', '/dev/null', ...Object.entries(options).flatMap(([name, value]) => ['-o', `'${name}="${value}"'`])];
    const known = passedOn.flatMap((name) => (process.env[name] ? [[name, process.env[name]]] : []));
    this.#environment = {
      ...Object.fromEntries(known),
      HOME: this.#home,
      LC_ALL: 'C',
      GIT_CONFIG_NOSYSTEM: '1',
      GIT_TERMINAL_PROMPT: '0',
      GIT_SSH_COMMAND: ssh.join(' '),
    };
  }

  close(): void {
    removeScratchSync(this.#home);
  }

  /** Returns stdout. Rejects with NodeError 'GitFailed' and git's error output, or with the signal's reason. */
  run(args: readonly string[], signal: AbortSignal, input = ''): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      if (signal.aborted) return reject(signal.reason);
      const limited = `ulimit -f ${fileBlocksMax} && exec git "$@"`;
      const line = withOomScore(oomScores.task, '/bin/sh', ['-c', limited, 'git', ...args]);
      // It runs in its own process group, with its transport helpers.
      const child = spawn(line.command, line.args, {
        cwd: this.#home,
        env: { ...this.#environment, ...proxyEnvironment(args) },
        detached: true,
      });
      const pieces: Buffer[] = [];
      let [bytes, problem] = [0, ''];
      const fail = (error: unknown) => {
        const { pid } = child;
        if (pid !== undefined) tolerating(['ESRCH'], () => process.kill(-pid, 'SIGKILL'));
        reject(error);
      };
      const onAbort = () => fail(signal.reason);
      signal.addEventListener('abort', onAbort, { once: true });
      child.stdout.on('data', (piece: Buffer) => {
        bytes += piece.length;
        if (bytes > outputBytesMax)
          fail(new NodeError('GitFailed', `the repository content exceeds ${sizeText(outputBytesMax, 'amount')}`));
        else pieces.push(piece);
      });
      child.stderr.setEncoding('utf8').on('data', (text: string) => {
        problem = bothEnds(problem + text, problemMax);
      });
      child.once('error', fail);
      child.once('close', (code) => {
        signal.removeEventListener('abort', onAbort);
        if (code === 0) return resolve(Buffer.concat(pieces));
        // The files there are named after the keys of the Secret, and the directory's name changes with each poll.
        const text = gitFailureText(problem.replaceAll(`${this.#home}/`, ''), this.#secret);
        reject(new NodeError('GitFailed', code === 127 ? 'git is not installed: apt install git' : text));
      });
      // It may exit without reading.
      child.stdin.on('error', () => undefined).end(input);
    });
  }
}

/** Selects the proxy for the URL among git's arguments. git has other rules: it ignores HTTP_PROXY, and ports in NO_PROXY. */
function proxyEnvironment(args: readonly string[]): Record<string, string> {
  const server = URL.parse(args.find((word) => /^https?:\/\//.test(word)) ?? '');
  const proxy = server && proxyFor(server, process.env);
  if (!proxy) return {};

  // The exceptions are for redirects. To git, .example.com would also mean example.com.
  const exceptions = (proxyVariables(process.env).NO_PROXY ?? '').split(',').filter((name) => name !== `.${server.hostname}`);
  // git's default port is 1080, and only with socks5h does the proxy resolve names.
  const port = proxy.protocol === 'http:' && !proxy.port ? ':80' : '';
  const login = proxy.username && `${proxy.username}:${proxy.password}@`;
  const scheme = proxy.protocol.replace('socks5:', 'socks5h:');
  return { all_proxy: `${scheme}//${login}${proxy.host}${port}`, no_proxy: exceptions.join() };
}
