/**
 * Variables whose bytes are no UTF-8, as Secrets may have them. The configuration of a container is JSON, which has no way to write them, and
 * runtimes refuse or replace them. Within the agent each such byte is one half of a surrogate pair, which no text has alone. In the
 * configuration it is written in letters, and a small program of ours starts the container's own with the bytes.
 */
import { isUtf8 } from 'node:buffer';
import { AgentError } from '../errors.ts';
import { bindMount, type OciProcess, type OciSpec } from './spec.ts';

/** The path in the container. There is a file system in memory, so nothing is written into the image. */
const starter = '/dev/kontiki-start';

const firstHalf = 0xdc00;

/** The text of these bytes, from which `withStarter` makes the same bytes again. */
export function rawText(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString('utf8');
  let text = '';
  for (let at = 0; at < bytes.length; ) {
    const length = [1, 2, 3, 4].find((size) => at + size <= bytes.length && isUtf8(bytes.subarray(at, at + size)));
    text += length ? bytes.toString('utf8', at, at + length) : String.fromCharCode(firstHalf + bytes[at]!);
    at += length ?? 1;
  }
  return text;
}

/** A NUL ends every variable and argument, so what follows would be lost. AgentError 'ContainerConfig'; `what` says whose the text is. */
export function withoutNul(text: string, what: string): string {
  if (!text.includes('\0')) return text;
  throw new AgentError(
    'ContainerConfig',
    `${what} contains a NUL byte, which is not allowed in environment variables or arguments`,
  );
}

export const hasRawText = ({ process: { env, args } }: OciSpec): boolean =>
  [...env, ...args].some((text) => !text.isWellFormed());

/** The container with its program begun by ours, which is in `file` on the machine. */
export function withStarter(spec: OciSpec, file: string): OciSpec {
  const env = spec.process.env.map(written);
  return {
    ...spec,
    process: { ...spec.process, env, args: startedArguments(env, spec.process.args) },
    mounts: [...spec.mounts, bindMount(file, starter, { readOnly: true })],
  };
}

/** The command line of a further program in a container with this first process. AgentError 'ContainerConfig'. */
export function argumentsFor({ env, args: [first] = [] }: Pick<OciProcess, 'env' | 'args'>, args: readonly string[]): string[] {
  for (const text of args) withoutNul(text, 'the command');
  return first === starter ? startedArguments(env, args) : [...args];
}

/** Where the program may be, an empty text, and its arguments: see start-program.ts. */
function startedArguments(env: readonly string[], args: readonly string[]): string[] {
  const [program = ''] = args;
  const path = env.find((line) => line.startsWith('PATH='))?.slice('PATH='.length) ?? '';
  const places = program.includes('/')
    ? [written(program)]
    : path.split(':').map((folder) => `${folder || '.'}/${written(program)}`);
  return [starter, ...places, '', ...args.map(written)];
}

/** A byte becomes % and two letters, each with half of its bits. So does % itself. */
function written(text: string): string {
  return text.replace(/[%\udc80-\udcff]/gu, (character) => {
    const byte = character.charCodeAt(0) & 0xff;
    return `%${String.fromCharCode(0x40 | (byte >> 4), 0x40 | (byte & 15))}`;
  });
}
