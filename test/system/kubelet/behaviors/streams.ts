/** `kubectl exec` and `kubectl attach`: the type, end and completeness of their streams, and their exit status. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { spawn } from '@lydell/node-pty';
import { abridged, awaiting, type Behavior, idle, shellPod, type User, until } from './behavior.ts';

const asUser = { securityContext: { runAsUser: 1000 } };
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
async function answerOf(user: User): Promise<unknown> {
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

export const streams: Behavior = {
  title: 'exec and attach',
  subjects: [
    shellPod('crun', idle, asUser),
    shellPod('runc', idle, asUser, { runtimeClassName: 'with-runc' }),
    shellPod('input-once', 'md5sum /dev/stdin; exit 3', { ...asUser, stdin: true, stdinOnce: true }),
    shellPod('input-open', 'head -n 2', { stdin: true }),
    shellPod('answering', `read line; seq 20000; printf partial >&2; ${awaiting('answered')}; exit 3`, {
      stdin: true,
      stdinOnce: true,
    }),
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
    yield ['the output of attach', await answerOf(user)];
    await attach('input-once', manyLines);
    for (const line of ['first\n', 'second\n']) await attach('input-open', line);
    for (const pod of ['input-once', 'input-open']) {
      yield [`${pod} after attach`, [await user.ended(pod), await user.kubectl(['logs', pod])]];
    }
    yield ['an exec in an ended container', (await user.exec('input-once', 'true')).code];
  },
};
