/**
 * Supports variables that are not valid UTF-8, as Secrets may have. A container's configuration is JSON, which cannot hold them,
 * and runtimes reject or replace them. Within the agent each such byte is a lone surrogate, which valid text never has. In the
 * configuration it is escaped, and a small launcher decodes it and executes the container's command.
 */
import { isUtf8 } from 'node:buffer';
import { AgentError } from '../errors.ts';
import { bindMount, type OciProcess, type OciSpec } from './spec.ts';
import { candidatePaths } from './start-program.ts';

/** The launcher's path in the container. It is on a tmpfs, so nothing is written into the image. */
const starter = '/dev/kontiki-start';

const firstHalf = 0xdc00;

/** The text of these bytes, from which `withStarter` makes the same bytes again. */
export function rawText(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString('utf8');
  let text = '';
  for (let at = 0; at < bytes.length;) {
    const length = [1, 2, 3, 4].find((size) => at + size <= bytes.length && isUtf8(bytes.subarray(at, at + size)));
    text += length ? bytes.toString('utf8', at, at + length) : String.fromCharCode(firstHalf + bytes[at]!);
    at += length ?? 1;
  }
  return text;
}

/** A NUL would truncate a variable or argument. AgentError 'ContainerConfig'; `what` names the value. */
export function withoutNul(text: string, what: string): string {
  if (!text.includes('\0')) return text;
  throw new AgentError(
    'ContainerConfig',
    `${what} contains a NUL byte, which is not allowed in environment variables or arguments`,
  );
}

export const hasRawText = ({ process: { env, args } }: OciSpec): boolean =>
  [...env, ...args].some((text) => !text.isWellFormed());

/** Runs the container's command through the launcher, which is at `file` on the host. */
export function withStarter(spec: OciSpec, file: string): OciSpec {
  const env = spec.process.env.map(written);
  return {
    ...spec,
    process: { ...spec.process, env, args: startedArguments(env, spec.process.args) },
    mounts: [...spec.mounts, bindMount(file, starter, { readOnly: true })],
  };
}

/** The command line for an exec in a container with this first process. AgentError 'ContainerConfig'. */
export function argumentsFor({ env, args: [first] = [] }: Pick<OciProcess, 'env' | 'args'>, args: readonly string[]): string[] {
  for (const text of args) withoutNul(text, 'the command');
  return first === starter ? startedArguments(env, args) : [...args];
}

/** The candidate paths of the program, an empty string, and its arguments: see start-program.ts. */
function startedArguments(env: readonly string[], args: readonly string[]): string[] {
  return [starter, ...candidatePaths(env, written(args[0] ?? '')), '', ...args.map(written)];
}

/** A byte becomes % and two letters, each with half of its bits. So does % itself. */
function written(text: string): string {
  return text.replace(/[%\udc80-\udcff]/gu, (character) => {
    const byte = character.charCodeAt(0) & 0xff;
    return `%${String.fromCharCode(0x40 | (byte >> 4), 0x40 | (byte & 15))}`;
  });
}
