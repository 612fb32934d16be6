/** Log files, as a shipper reads them, and `kubectl logs`. */
import type { Random } from '../../../../src/lib/random.ts';
import { abridged, awaiting, type Behavior, idle, shellPod, type User, until } from './behavior.ts';

const repeated = (count: number, letter = 'x') => `head -c ${count} /dev/zero | tr '\\0' ${letter}`;
const times = /\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}(Z|[-+]\d\d:\d\d)/g;

const shipper = shellPod(
  'shipper',
  idle,
  { securityContext: { runAsUser: 1234, runAsGroup: 0 }, volumeMounts: [{ name: 'logs', mountPath: '/logs', readOnly: true }] },
  { volumes: [{ name: 'logs', hostPath: { path: '/var/log/pods' } }] },
);

/** The kubelet keeps the directory of an earlier pod with the same name for a while. */
async function inLogDir({ node }: User, pod: string, script: string): Promise<string> {
  const uid = await node.kubectl('get', 'pod', pod, '--output=jsonpath={.metadata.uid}');
  return node.kubectl('exec', 'shipper', '--', 'sh', '-c', `cd /logs/default_${pod}_${uid}/main && ${script}`);
}

/** Joins the partial records of each stream. Where a line is split depends on timing. */
async function shipped(user: User, pod: string): Promise<string[]> {
  const records = (await inLogDir(user, pod, 'cat 0.log')).split('\n');
  return ['stdout', 'stderr'].map((stream) => {
    const pattern = new RegExp(`^\\S+ ${stream} ([FP]) (.*)$`, 's');
    const matches = records.map((record) => pattern.exec(record)).filter((match) => match !== null);
    return abridged(matches.map(([, tag, text]) => (tag === 'F' ? `${text}\n` : text)).join(''));
  });
}

async function logOf({ node }: User, pod: string, ...flags: string[]): Promise<string> {
  return abridged((await node.kubectl('logs', pod, ...flags)).replace(times, 'TIME'));
}

const writers = [
  shellPod('lines', String.raw`printf 'one\n\n  two \n\0\377\303\244\nbar\rbar\nlast\n'`),
  shellPod('unfinished', String.raw`printf 'one\npartial'`),
  shellPod('crlf', String.raw`printf 'one\r\n'`),
  shellPod('terminal', 'echo one; echo two >&2', { tty: true }),
  shellPod('long', `echo one; ${repeated(16_390)}; echo`),
];

export const logs: Behavior = {
  title: 'logs',
  subjects: [
    shipper,
    ...writers,
    shellPod('rotated', `${repeated(11 << 20)}; echo; ${awaiting('rotated')}; echo new`),
    shellPod('interleaved', `printf begin; ${awaiting('error')}; echo error >&2; ${awaiting('end')}; echo end`),
    shellPod('failing', 'seq 100; exit 1', { terminationMessagePolicy: 'FallbackToLogsOnError' }),
  ],

  async *run(user) {
    await user.ready('shipper');
    for (const { name } of writers) {
      await user.ended(name);
      yield [`the file of ${name}`, await shipped(user, name)];
      yield [`logs ${name}`, await logOf(user, name, '--timestamps')];
    }
    for (const flag of [
      '--tail=0',
      '--tail=2',
      '--limit-bytes=6',
      '--follow',
      '--since=1h',
      '--since-time=2200-01-01T00:00:00Z',
    ]) {
      yield [`logs ${flag}`, await logOf(user, 'lines', flag)];
    }
    yield ['logs --previous without a restart', await user.kubectl(['logs', 'lines', '--previous'])];
    yield ['the length of a long last line', (await user.node.kubectl('logs', 'long', '--tail=1')).length];
    yield ['a termination message from the log', await user.ended('failing')];

    await user.ready('interleaved');
    user.signal('error');
    await until('the error', async () => (await logOf(user, 'interleaved')).includes('error'));
    yield ['an unfinished line of a running container', (await logOf(user, 'interleaved')).includes('begin')];
    user.signal('end');
    await user.ended('interleaved');
    yield ['the file of interleaved', await shipped(user, 'interleaved')];
    yield ['logs interleaved', await logOf(user, 'interleaved')];

    await user.ready('rotated');
    await until('a rotation', async () => /^0\.log\n0\.log\.\d/.test(await inLogDir(user, 'rotated', 'ls')));
    user.signal('rotated');
    await user.ended('rotated');
    yield ['the files after a rotation', await inLogDir(user, 'rotated', 'stat -c "%a %u:%g" *; tail -c 6 0.log')];
  },
};

/** Lines on both streams, with lengths around the buffer sizes of pipes and runtimes. */
export function generatedOutput(random: Random): Behavior {
  const lengths = [2, 80, 4096, 8192, 16_384, 65_536, 200_000];
  const writes = [...'abcdefghijkl'].map((letter) => {
    const text = repeated(lengths[random.int(lengths.length)]! + random.int(5) - 2, letter);
    return `{ ${text}; ${random.int(3) ? 'echo;' : ''} } >&${1 + random.int(2)}`;
  });
  const script = [...writes, 'echo', 'echo >&2', `exit ${random.int(256)}`].join('\n');
  const limit = `--limit-bytes=${1 + random.int(50_000)}`;

  return {
    title: 'the outputs',
    subjects: [shipper, shellPod('both', script), shellPod('merged', `exec 2>&1; ${script}`)],
    async *run(user) {
      await user.ready('shipper');
      yield ['exec', await user.exec('shipper', script)];
      for (const pod of ['both', 'merged']) yield [`the file of ${pod}`, [await user.ended(pod), await shipped(user, pod)]];
      for (const flag of ['--timestamps', limit]) yield [`logs ${flag}`, await logOf(user, 'merged', flag)];
    },
  };
}
