/**
 * Installs Kontiki on another host in one SSH session. The login shell there may be any shell and may print anything, so nothing that it prints
 * becomes part of a command, and only text between our own markers counts as the answer.
 */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { errorMessage } from '../../lib/errors.ts';
import type { NodeKeys } from '../../node/config/config.ts';
import { CliError } from '../terminal/errors.ts';
import { nodeArguments } from './node-options.ts';

/** Only the end of a longer output is kept. */
const outputMax = 2 ** 22;
/** The number of lines, from the end, that an error quotes. */
const quotedLinesMax = 10;
const statusTriesMax = 180;

export interface RemoteInstall {
  /** The path of the single binary. */
  program: string;
  /** What `uname -m` must print there. Undefined: anything. */
  architecture?: string | undefined;
  witness?: boolean | undefined;
  keys?: NodeKeys;
  address: string;
  token: string;
}

const asRoot = 'if [ "$(id -u)" = 0 ]; then exec "$@"; else exec sudo -n "$@"; fi';

/**
 * Standard input has a line with the token, then the binary. It travels as one line, since csh allows no line break in quotes.
 * The cleanup is not recursive, and is armed only when this session has created the directory.
 */
const script = `
  id=$1 bytes=$2 architecture=$3; shift 3;
  answer() { printf "<%s %s>%s</%s>" "$id" "$1" "$2" "$id"; exit; };
  [ "$architecture" = any ] || [ "$architecture" = "$(uname -m)" ] || answer architecture "$(uname -m)";
  directory=\${TMPDIR:-/tmp}/kontiki-$id;
  file=$directory/kontiki;
  output=$(mkdir -m 700 -- "$directory" 2>&1) || answer failed "$output";
  clean() { rm -f -- "$file"; rmdir -- "$directory"; };
  trap clean EXIT;
  trap exit HUP INT PIPE TERM;
  read -r token;
  output=$(cat 2>&1 >"$file") || answer failed "cannot write $file: $output";
  [ "$(wc -c <"$file")" -eq "$bytes" ] || answer incomplete "";
  output=$(printf %s "$token" | sh "$file" install "$@" --token-file - 2>&1) || answer failed "$output";
  tries=0;
  until output=$(sh "$file" status -o json 2>/dev/null); do
    tries=$((tries + 1));
    [ $tries -lt ${statusTriesMax} ] || answer failed "$(sh "$file" status 2>&1)";
    sleep 1;
  done;
  answer status "$output"`.replaceAll(/\n */g, ' ');

/** One word for sh, fish and csh alike. Inside single quotes fish still interprets backslashes, and csh exclamation marks. */
function quoted(word: string): string {
  if (/\p{Cc}/u.test(word)) throw new CliError('Usage', `${JSON.stringify(word)} contains a control character`);
  return `'${word.replaceAll(/['\\!]/g, "'\\$&'")}'`;
}

/** `target`: as ssh takes it. Resolves with the name of the new node when its daemon answers. Throws CliError. */
export async function installRemotely(target: string, work: RemoteInstall): Promise<string> {
  const { program, architecture = 'any', witness, address, token } = work;
  const { size } = await stat(program);
  const id = randomBytes(12).toString('hex');
  const options = [...(witness ? ['--witness'] : []), ...nodeArguments(work.keys ?? {}), '--join', address];
  const words = ['sh', '-c', asRoot, 'sh', 'sh', '-c', script, 'sh', id, String(size), architecture, ...options];
  const { code, stdout, stderr } = await runSsh(target, words.map(quoted).join(' '), async function* () {
    yield `${token}\n`;
    yield* createReadStream(program);
  });
  const [, kind, text = ''] = new RegExp(`<${id} (\\w+)>(.*)</${id}>`, 's').exec(stdout) ?? [];
  switch (kind) {
    case 'status':
      return nodeNameIn(text);
    case 'architecture':
      throw new CliError(
        'Usage',
        `it has a different CPU architecture (${lastLines(text)}): pass a release binary for it with --file`,
      );
    case 'incomplete':
      throw new CliError(
        'CommandFailed',
        `the upload of ${program} is incomplete; does a startup file of the login shell read standard input?`,
      );
    case 'failed':
      throw new CliError('CommandFailed', lastLines(text) || 'kontiki install failed without a message');
    default: {
      const cause = `the installation did not complete (ssh exited with ${code}); it needs root or passwordless sudo, and a login shell that runs commands`;
      throw new CliError('CommandFailed', `${lastLines(`${stdout}\n${stderr}`)}\n${cause}`.trim());
    }
  }
}

function nodeNameIn(status: string): string {
  let nodeName: unknown;
  try {
    ({ nodeName } = JSON.parse(status) as { nodeName?: unknown });
  } catch (error) {
    throw new CliError('CommandFailed', `Kontiki is installed, but its status cannot be read: ${lastLines(errorMessage(error))}`);
  }
  if (typeof nodeName === 'string' && /^\w[\w.-]*$/.test(nodeName)) return nodeName;
  throw new CliError('CommandFailed', 'Kontiki is installed, but its status has no valid node name; see: kontiki member list');
}

/** The end of a remote text, without the control characters that would drive the user's terminal. */
function lastLines(text: string): string {
  const lines = text.split('\n').map((line) => line.replaceAll(/\p{Cc}/gu, ' ').trim());
  return lines.filter(Boolean).slice(-quotedLinesMax).join('\n');
}

/** ssh asks for passwords on the terminal by itself. */
async function runSsh(target: string, command: string, input: () => AsyncIterable<string | Buffer>) {
  // A remote terminal, which RequestTTY may ask for, would alter the binary and echo the token.
  const child = spawn('ssh', ['-T', '--', target, command]);
  const texts = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const)
    child[name].setEncoding('utf8').on('data', (text: string) => {
      texts[name] = (texts[name] + text).slice(-outputMax);
    });
  // If the input is cut short, by either side, the answer says why.
  pipeline(input, child.stdin).catch(() => undefined);
  const code = await new Promise<number | null>((resolve, reject) => child.once('error', reject).once('close', resolve));
  return { code, ...texts };
}
