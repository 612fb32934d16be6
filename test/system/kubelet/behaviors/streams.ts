/** `kubectl exec` and `kubectl attach`: the type, end and completeness of their streams, and their exit status. */
import { execFile, spawn as spawnProcess } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { spawn } from '@lydell/node-pty';
import { abridged, awaiting, type Behavior, idle, shellPod, type User, until } from './behavior.ts';

const asUser = { securityContext: { runAsUser: 1000 } };
const inputOnce = { stdin: true, stdinOnce: true };
const manyLines = Array.from({ length: 200_000 }, (_, index) => `${index}\n`).join('');

const scripts: Record<string, [script: string, input?: string]> = {
  'opens its streams by name': ['cat /dev/stdin >/dev/stdout; echo error >/dev/stderr; stat -L -c %F /dev/std*', 'data'],
  'opens its input after the end': ['cat; cat /dev/stdin', 'data'],
  'has no input': ['cat /dev/stdin'],
  'copies much to both outputs': ['tee /dev/stderr; exit 3', manyLines],
  'leaves its input unread': ['head -n 1', 'first\nsecond\n'],
  'closes its outputs early': ['exec >&- 2>&-; cat >/dev/null; exit 255', 'data'],
  'is killed': ['printf partial; kill -KILL $$'],
  'has a broken pipe': ['set -o pipefail; yes | head -n 1'],
  'leaves a daemon': ['sleep 1000 >/dev/null 2>&1 &'],
};

/** kubectl asks for a terminal only if it has one. */
async function onTerminal({ node }: User, pod: string, script: string): Promise<unknown> {
  const file = `${node.dir}/terminal-output`;
  const kubectl = [...node.kubectlArgs, 'exec', '-it', pod, '--', 'sh', '-c', script];
  const terminal = spawn('sh', ['-c', 'nsenter "$@" >"$0"', file, ...kubectl], {});
  const { exitCode } = await new Promise<{ exitCode: number }>((resolve) => terminal.onExit(resolve));
  return { exitCode, output: abridged(readFileSync(file, 'utf8')) };
}

/** The container ends only after its output has arrived, since containerd drops what is still on its way. */
async function responseOf(user: User): Promise<unknown> {
  await user.ready('answering');
  const kubectl = execFile('nsenter', [...user.node.kubectlArgs, 'attach', '--stdin', '--quiet', 'answering']);
  const closed = once(kubectl, 'close');
  const output = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const) {
    kubectl[name]!.on('data', (text) => {
      output[name] += text;
    });
  }

  kubectl.stdin!.end('go\n');
  await until('the answer', () => output.stdout.endsWith('20000\n') && output.stderr);
  user.signal('answered');
  return [await closed, abridged(output.stdout), output.stderr];
}

const dumpBytes = 30_000_000;
const dump = `head -c ${dumpBytes} /dev/urandom | busybox tee /reports/dump; busybox md5sum </reports/dump >&2`;

/** Starts the dump, and reads nothing until that has stalled or is complete. */
async function stuckReader(user: User, pod: string) {
  await user.ready(pod);
  const kubectl = spawnProcess('nsenter', [...user.node.kubectlArgs, 'attach', '--stdin', '--quiet', pod]);
  kubectl.stdin.write('go\n');

  const file = join(user.dir, 'dump');
  const sizes: number[] = [];
  await until('the dump to stall', () => {
    sizes.unshift(statSync(file, { throwIfNoEntry: false })?.size ?? 0);
    return sizes[0]! > 200_000 && sizes[0] === sizes[3];
  });
  return { kubectl, file, isWriterHeld: sizes[0]! < dumpBytes };
}

async function slowDumpOf(user: User): Promise<unknown> {
  const { kubectl, file, isWriterHeld } = await stuckReader(user, 'dumping');
  const [stdout, stderr] = [buffer(kubectl.stdout), once(kubectl.stderr, 'data')];
  const closed = once(kubectl, 'close');
  const [checksum] = String(await stderr).split(' ');
  user.signal('dumped');

  const received = await stdout;
  const isWhole = received.equals(readFileSync(file)) && checksum === createHash('md5').update(received).digest('hex');
  rmSync(file);
  return { isWriterHeld, isWhole, end: await closed };
}

/** The container prints a line before kubectl can attach, and another after it. */
async function earlyOutputOf(user: User): Promise<unknown> {
  await user.ready('early');
  await until('the early line', async () => (await user.kubectl(['logs', 'early'])).stdout);
  return user.kubectl(['attach', '--stdin', '--quiet', 'early'], 'go\n');
}

export const streams: Behavior = {
  title: 'exec and attach',
  subjects: [
    shellPod('crun', idle, asUser),
    shellPod('runc', idle, asUser, { runtimeClassName: 'with-runc' }),
    shellPod('input-once', 'md5sum /dev/stdin; exit 3', { ...asUser, ...inputOnce }),
    shellPod('input-open', 'head -n 2', { stdin: true }),
    shellPod('answering', `read line; seq 20000; printf partial >&2; ${awaiting('answered')}; exit 3`, inputOnce),
    shellPod('early', 'echo early; read go; echo late; sleep 1', inputOnce),
    shellPod('dumping', `read go; ${dump}; ${awaiting('dumped')}`, inputOnce),
    shellPod('abandoned', `read go; ${dump}; cat; exit 5`, inputOnce),
  ],

  async *run(user) {
    await user.ready('crun');
    const withBackground = user.exec('crun', '(sleep 10; echo late) & echo early');

    for (const pod of ['crun', 'runc']) {
      await user.ready(pod);
      for (const [name, [script, input]] of Object.entries(scripts)) {
        yield [`${pod}: an exec ${name}`, await user.exec(pod, script, input)];
      }
      for (const program of ['missing', '/etc/passwd']) {
        const { code, stdout } = await user.kubectl(['exec', pod, '--', program]);
        yield [`${pod}: an exec of ${program}`, { code, stdout }];
      }
      const script = 'stat -L -c %F /dev/std*; echo $TERM >/dev/stderr; echo own >/dev/tty; exit 3';
      yield [`${pod}: an exec on a terminal`, await onTerminal(user, pod, script)];
      yield [`${pod}: much output on a terminal`, await onTerminal(user, pod, 'seq 20000')];
    }
    yield ['late output of a background process', (await withBackground).stdout];

    const attach = async (pod: string, input: string) => {
      await user.ready(pod);
      return user.kubectl(['attach', '--stdin', '--quiet', pod], input);
    };
    yield ['the output of attach', await responseOf(user)];
    yield ['output from before the attach', await earlyOutputOf(user)];
    yield ['a dump to a slow reader', await slowDumpOf(user)];
    (await stuckReader(user, 'abandoned')).kubectl.kill('SIGKILL');
    yield ['a container whose stuck reader was killed', await user.ended('abandoned')];
    await attach('input-once', manyLines);
    for (const line of ['first\n', 'second\n']) await attach('input-open', line);
    for (const pod of ['input-once', 'input-open']) {
      yield [`${pod} after attach`, [await user.ended(pod), await user.kubectl(['logs', pod])]];
    }
    yield ['an exec in an ended container', (await user.exec('input-once', 'true')).code];
  },
};
