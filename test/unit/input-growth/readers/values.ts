/** The small syntaxes of objects, what the agent expands, logs, and the files of nodes and clients. */
import { AgentError } from '../../../../src/agent/errors.ts';
import { containerEnvironment } from '../../../../src/agent/runtime/env.ts';
import { parseEnvFile } from '../../../../src/agent/runtime/env-file.ts';
import { gitFailureText } from '../../../../src/cluster/gitops/linux/git-failure.ts';
import { parseSchedule } from '../../../../src/controllers/cronjob/schedule.ts';
import { ImageError } from '../../../../src/images/errors.ts';
import { parseReference } from '../../../../src/images/reference.ts';
import { parseRegistries } from '../../../../src/images/registry/registries-file.ts';
import { kubeconfigIn } from '../../../../src/machinery/commands/kubeconfig/file.ts';
import type { Container } from '../../../../src/machinery/kinds/types.ts';
import { parseFieldSelector, parseLabelSelector } from '../../../../src/machinery/objects/selectors.ts';
import { durationMs, parseGoDuration } from '../../../../src/machinery/values/duration.ts';
import { isQualifiedName } from '../../../../src/machinery/values/names.ts';
import { canonicalQuantity } from '../../../../src/machinery/values/quantity.ts';
import { StatusError } from '../../../../src/machinery/values/status.ts';
import { countIndexes, IndexSet } from '../../../../src/machinery/workloads/job-indexes.ts';
import { errorsIn, lastSymptom } from '../../../../src/why/diagnosis/symptoms.ts';
import { type Growth, length, type Reader, refused, repeated } from '../reader.ts';

const isRefusal = (error: unknown) => [StatusError, ImageError, AgentError].some((type) => error instanceof type);

const reader = (
  name: string,
  read: (text: string) => unknown,
  samples: string[],
  ...growths: Growth<string>[]
): Reader<string> => ({
  name,
  read,
  isRefusal,
  growths,
  ...(samples.length > 0 && { samples }),
});

/** Every ConfigMap and env file has `size` variables. */
function environmentOf({ container, size = 0 }: { container: Partial<Container>; size?: number }) {
  const data = Object.fromEntries(Array.from({ length: size }, (_, i) => [`K${i}`, 'x'.repeat(100)]));
  const file = repeated(size, (i) => `K${i}='x'\n`);
  const input = {
    pod: { metadata: {} },
    container,
    imageEnv: [],
    hostname: 'a',
    links: new Map(),
    sources: { configMap: () => ({ data }) },
    file: () => file,
  };
  return containerEnvironment(input as never);
}
const times = <T>(count: number, make: (index: number) => T): T[] => Array.from({ length: count }, (_, index) => make(index));

export const readers: Reader[] = [
  reader(
    'error output of git',
    (text) => gitFailureText(text, 'secret'),
    ["remote: no\nfatal: unable to access 'https://ann@example.com/a?b=c': 403\n"],
    length('lines', 2_000, (n) => 'remote: a secret\n'.repeat(n)),
    length('URLs without an end', 20_000, (n) => '://a'.repeat(n)),
  ),
  reader(
    'quantity',
    canonicalQuantity,
    ['1.5Gi', '-12e3', '250m'],
    length('digits', 100_000, (n) => '1'.repeat(n), refused),
    length('exponent', 100_000, (n) => `1e${n}`, refused),
  ),
  reader(
    'duration',
    (text) => [durationMs(text), parseGoDuration(text)],
    ['-1h2.5m3µs'],
    length('digits', 100_000, (n) => '1'.repeat(n)),
    length('units', 5_000, (n) => '1s'.repeat(n), { sizeAtLimit: 750_000 }),
  ),
  reader(
    'name',
    isQualifiedName,
    [],
    length('labels', 20_000, (n) => `${'a-a.'.repeat(n)}/${'a'.repeat(n)}!`, { sizeAtLimit: 600_000 }),
  ),
  reader(
    'image reference',
    parseReference,
    [`a.test:5000/b_c/d--e:f@sha256:${'0'.repeat(64)}`],
    length('components', 20_000, (n) => `${'a-a.'.repeat(n)}a/${'a-'.repeat(n)}!`, { ...refused, sizeAtLimit: 500_000 }),
  ),
  reader(
    'cron schedule',
    (text) => parseSchedule(text, 'Europe/Berlin').next(0),
    ['*/5 1-3,7 31 feb,MAR mon-fri', '@every 1h30m', '0 0 30 2 *'],
    length('terms', 10_000, (n) => `${'0-59,'.repeat(n)}0 * 30 2 *`, { sizeAtLimit: 300_000 }),
  ),
  reader(
    'Job indexes',
    (text) => [countIndexes(text, 2e9), String(new IndexSet(text, 2e9))],
    ['1,3-5,7'],
    length('intervals', 2_000, (n) => repeated(n, (i) => `${3 * i}-${3 * i + 1}`, ','), { sizeAtLimit: 110_000 }),
    { dimension: 'references', name: 'one interval', size: 1e8, input: (n) => `0-${n}` },
  ),
  reader(
    'label selector',
    (text) =>
      times(text.length >> 3, String)
        .map((a) => ({ a }))
        .filter(parseLabelSelector(text)),
    ['a=b,c in (d,),!e,f>1'],
    length('requirements and objects', 600, (n) => repeated(n, (i) => (i % 2 ? `!k${i}` : `a!=x${i}`), ','), {
      sizeAtLimit: 8_000,
    }),
  ),
  reader(
    'field selector',
    parseFieldSelector,
    ['a.b=c\\,d,e!=f'],
    length('escapes', 3_000, (n) => `a=${'\\\\'.repeat(n)}`, { sizeAtLimit: 32_000 }),
  ),
  reader(
    'env file',
    parseEnvFile,
    ["# a\nB='c\nd' # e\nF=\n"],
    length('blanks', 50_000, (n) => `${' '.repeat(n)}A='b'${' '.repeat(n)}c`),
  ),
  reader(
    'log',
    (text) => [lastSymptom(text.split('\n')), errorsIn(text.split('\n'))],
    [],
    length('one line', 10_000, (n) => '('.repeat(n)),
    length('lines', 6, (n) => `[emerg]${'invalid bind lock permission denied '.repeat(14)}\n`.repeat(n), { sizeAtLimit: 64 }),
    length('short lines', 500, (n) => 'a\n'.repeat(n)),
  ),
  reader(
    'kubeconfig',
    kubeconfigIn,
    [],
    length('users', 100, (n) => `users:\n${repeated(n, (i) => `- {name: u${i}, user: {tokenFile: a}}\n`)}`),
  ),
  reader(
    'registries file',
    parseRegistries,
    [],
    length('mirrors', 100, (n) => `mirrors:\n${repeated(n, (i) => `  r${i}.test: {endpoint: [m${i}.test]}\n`)}`),
  ),
  {
    name: "a container's variables",
    read: environmentOf,
    isRefusal,
    growths: [
      {
        dimension: 'nested references',
        name: 'each uses the last twice',
        size: 30,
        input: (n) => ({ container: { env: times(n, (i) => ({ name: `V${i + 1}`, value: `$(V${i})$(V${i})` })) } }),
        sizeAtLimit: 30_000,
        ...refused,
      },
      {
        dimension: 'references',
        name: 'one ConfigMap with many prefixes',
        size: 300,
        input: (size) => ({ size, container: { envFrom: times(size, (i) => ({ prefix: `P${i}`, configMapRef: {} })) } }),
        sizeAtLimit: 9_000,
        ...refused,
      },
      {
        dimension: 'references',
        name: 'keys of one env file',
        size: 500,
        input: (size) => ({
          size,
          container: {
            env: times(size, (i) => ({ name: `K${i}`, valueFrom: { fileKeyRef: { volumeName: 'a', path: 'b', key: `K${i}` } } })),
          },
        }),
      },
    ],
  },
];
