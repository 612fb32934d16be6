/**
 * Runs kustomize and Helm as an unprivileged user, in their own namespaces. Their root directory is a tmpfs with only the binaries
 * and the given files. So they cannot read the node's files, and decrypted input never reaches a disk, even after a crash.
 */
import { existsSync } from 'node:fs';
import { getCACertificates } from 'node:tls';
import { namedArguments, perlProgram } from '../../../host/linux/perl/programs.ts';
import { namedCalls } from '../../../host/linux/perl/system-call-table.ts';
import { findProgram } from '../../../host/linux/processes/find-program.ts';
import { spawn } from '../../../host/linux/processes/spawn.ts';
import { proxyVariables } from '../../../lib/net/proxy.ts';
import { trustSystemCas } from '../../../lib/net/system-trust.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { bothEnds } from '../../../lib/text/reason-text.ts';
import { sizeText } from '../../../lib/text/size-text.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import { notInstalled } from './find-program.ts';

/** A program that exceeds one of these fails. */
const memoryBytesMax = 1 << 30;
const filesBytesMax = 256 << 20;
const outputBytesMax = 32 << 20;
/** A longer error output loses its middle. */
const errorLengthMax = 16_384;
/**
 * Distributions assign this ID to no account. Any process of the same user can read the sandbox's files through /proc, and many
 * services run as `nobody`.
 */
const userId = 65_521;

export interface SandboxJob {
  /** Run in order until one fails. Each starts with the name of a binary on PATH. */
  commands: readonly (readonly string[])[];
  /** Other binaries that the commands start. */
  helpers?: readonly string[];
  /** The contents of files by absolute path. */
  files: ReadonlyMap<string, Uint8Array | string>;
  environment?: Record<string, string>;
  hasNetwork: boolean;
  /** A host that is reached without the node's HTTP proxy. */
  directHost?: string | undefined;
  timeoutMs: number;
  /** Makes the message of a failure, for a program that does not only print the reason to its error output. */
  failureText?: (errors: string, output: string) => string;
}

/** Returns the standard output. Rejects with NodeError 'ProgramFailed' and the error output, or with the signal's reason. */
export type Sandbox = (job: SandboxJob, signal: AbortSignal) => Promise<Buffer>;

const trustFile = '/trust/ca.pem';

const field = (value: Uint8Array | string): Uint8Array[] => [Buffer.from(`${Buffer.byteLength(value)}\n`), Buffer.from(value)];
const fields = (values: readonly (Uint8Array | string)[]) => [String(values.length), ...values].flatMap(field);

function inputOf({ commands, helpers = [], files, hasNetwork }: SandboxJob): Buffer {
  const programs = [...commands.map(([name = '']) => name), ...helpers].flatMap((name) => {
    const path = findProgram(name);
    if (!path) throw new NodeError('ProgramFailed', notInstalled(name));
    return [`/bin/${name}`, path];
  });
  const tools = process.env.KONTIKI_TOOLS;
  const libraries = tools ? [`${tools}/lib`] : ['/lib', '/lib64', '/usr/lib', '/usr/lib64'];
  const shared = ['/dev/null', ...libraries, ...(hasNetwork ? ['/etc/resolv.conf', '/etc/hosts'] : [])].filter(existsSync);
  return Buffer.concat([
    ...fields([...programs, ...shared.flatMap((path) => [path, path])]),
    ...fields([...[...files].flat(), ...(hasNetwork ? [trustFile, trustedCas()] : [])]),
    ...field(String(commands.length)),
    ...commands.flatMap(fields),
  ]);
}

function trustedCas(): string {
  trustSystemCas();
  return getCACertificates('default').join('\n');
}

export const sandboxWith =
  (clock: Clock): Sandbox =>
  (job, signal) =>
    new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const input = inputOf(job);
      const name = job.commands[0]?.[0];
      const { PERL5LIB } = process.env;
      const own = { PATH: '/bin', HOME: '/tmp', SSL_CERT_FILE: trustFile, GOMAXPROCS: '2', GOMEMLIMIT: `${memoryBytesMax / 2}` };
      const proxies = job.hasNetwork ? proxyVariables(process.env, [job.directHost ?? '']) : {};
      const calls = namedCalls('unshare', 'mount', 'umount2', 'pivot_root', 'prctl', 'prlimit64', 'setgroups');
      const settings = { user: userId, has_network: job.hasNetwork, memory_bytes: memoryBytesMax, files_bytes: filesBytesMax };
      const child = spawn(
        findProgram('perl') ?? 'perl',
        [perlProgram('sandbox.pl'), ...namedArguments({ ...calls, ...settings })],
        {
          env: { PERL5LIB, ...own, ...proxies, ...job.environment },
        },
      );
      const output: Buffer[] = [];
      let [bytes, errors] = [0, ''];
      let failure: unknown;
      // The kernel then ends all processes in the PID namespace.
      const kill = (reason: unknown) => {
        failure ??= reason;
        child.kill('SIGKILL');
      };
      const exceed = (limit: string) => kill(new NodeError('ProgramFailed', `${name} exceeded its limit of ${limit}`));
      const onAbort = () => kill(signal.reason);
      const timer = clock.setTimer(job.timeoutMs, () => exceed(`${job.timeoutMs / 1_000} s`));
      signal.addEventListener('abort', onAbort, { once: true });
      child.stdout.on('data', (chunk: Buffer) => {
        bytes += chunk.length;
        if (bytes > outputBytesMax) exceed(`${sizeText(outputBytesMax, 'amount')} of output`);
        else output.push(chunk);
      });
      child.stderr.setEncoding('utf8').on('data', (text: string) => {
        // Go prints all its stacks after this line.
        if (/^(?:fatal error|runtime): .*(?:out of|allocate) memory/m.test(text))
          exceed(`${sizeText(memoryBytesMax, 'amount')} of memory`);
        errors = bothEnds(errors + text, errorLengthMax);
      });
      child.once('error', (error) => kill(new NodeError('ProgramFailed', `cannot start perl: ${error.message}`)));
      child.once('close', (code) => {
        timer.cancel();
        signal.removeEventListener('abort', onAbort);
        if (failure !== undefined) return reject(failure);
        const printed = Buffer.concat(output);
        if (code === 0) return resolve(printed);
        const text = job.failureText?.(errors, printed.toString('utf8', 0, errorLengthMax)) ?? errors;
        reject(new NodeError('ProgramFailed', text.trim() || `${name} ended with status ${code}`));
      });
      // The exit status shows why it has stopped reading.
      child.stdin.on('error', () => undefined).end(input);
    });
