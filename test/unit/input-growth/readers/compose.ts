/** Compose projects, with their env files and Dockerfiles. */
import { baseImagesOf } from '../../../../src/cli/compose/dockerfile.ts';
import { ComposeError } from '../../../../src/compose/errors.ts';
import { converted } from '../../compose/project-of.ts';
import { type Growth, type Reader, refused, repeated } from '../reader.ts';

type Files = Record<string, string>;

const isRefusal = (error: unknown) => error instanceof ComposeError;
const read = (files: Files) => converted(files['compose.yaml']!, { files, isLenient: true, deployed: [] });

const web = (fields = '') => `services: {web: {image: a, ${fields}}}`;
const services = (count: number, fields: (index: number) => string) =>
  `services:\n${repeated(count, (i) => `  s${i}: {image: a, ${fields(i)}}\n`)}`;
const filesOf = (count: number, file: (index: number) => Files): Files =>
  Object.assign({}, ...Array.from({ length: count }, (_, index) => file(index)));

const growth =
  (dimension: Growth<Files>['dimension']) =>
  (name: string, size: number, input: (size: number) => string | Files, more = {}): Growth<Files> => ({
    dimension,
    name,
    size,
    input: (n) => {
      const made = input(n);
      return typeof made === 'string' ? { 'compose.yaml': made } : made;
    },
    ...more,
  });
const length = growth('length');
const depth = growth('depth');
const references = growth('references');
const nested = growth('nested references');

const traefikLabels = (i: number) =>
  `expose: [80], labels: {traefik.http.routers.r${i}.rule: "Host(\`h${i}\`)", traefik.http.routers.r${i}.middlewares: m${i},
    traefik.http.middlewares.m${i}.forwardauth.address: "http://s0/"}`;

const growths: Growth<Files>[] = [
  length(
    'documents',
    40,
    (n) => `${web()}\n${repeated(n, (i) => `---\nservices: {web: {environment: [A${i}=b], dns: [d${i}]}}\n`)}`,
  ),
  length('dates', 300, (n) => `${web()}\nx-a: [${repeated(n, (i) => `${1000 + (i % 9000)}-01-02`, ',')}]`),
  length('open substitutions in a command', 3_000, (n) => web(`command: "${'$$('.repeat(n)}"`)),
  length('digits of a duration', 20_000, (n) => web(`stop_grace_period: 0.${'0'.repeat(n)}1s`)),
  length('port ranges', 2, (n) => web(`ports: [${'1-1000,'.repeat(n)}]`), { sizeAtLimit: 1_000 }),
  length('volumes', 200, (n) => web(`tmpfs: [${repeated(n, (i) => `/t${i}`, ',')}]`)),
  length('aliases', 200, (n) => web(`networks: {a: {aliases: [${repeated(n, (i) => `a${i}`, ',')}]}}`)),
  length('services with Traefik labels', 10, (n) => services(n, traefikLabels), { sizeAtLimit: 1_000 }),
  depth('defaults', 1_000, (n) => web(`user: "${'${A:-'.repeat(n)}${'}'.repeat(n)}"`), refused),
  depth('fields of a label', 5_000, (n) => web(`labels: [traefik.http.middlewares.m${'.a'.repeat(n)}=b]`), refused),
  depth('extends', 40, (n) => `${web()}\n---\n${services(n, (i) => `profiles: [p], ${i > 0 ? `extends: s${i - 1}` : ''}`)}`),
  depth(
    'depends_on',
    15,
    (n) => services(n, (i) => `healthcheck: {test: x}, depends_on: {s${i + 1}: {condition: service_healthy}}`),
    { sizeAtLimit: 1_000 },
  ),
  depth('network_mode', 15, (n) => services(n, (i) => (i > 0 ? `network_mode: "service:s${i - 1}"` : ''))),
  references('variables in one line', 10_000, (n) => web(`user: "${`\${A:-}`.repeat(n)}"`)),
  references('variables of .env', 1_000, (n) => ({
    'compose.yaml': web(),
    '.env': `V0=x\n${repeated(n, (i) => `V${i + 1}="$V${i}"\n`)}`,
  })),
  references('one base file', 20, (n) => ({
    'compose.yaml': `${web()}\n---\n${services(n, (i) => `profiles: [p], extends: {file: base.yaml, service: s${i}}`)}`,
    'base.yaml': services(n, () => ''),
  })),
  references('included files', 60, (n) => ({
    'compose.yaml': `${web()}\ninclude: [${repeated(n, (i) => `${i}.yaml`, ',')}]`,
    ...filesOf(n, (i) => ({ [`${i}.yaml`]: `volumes: {v${i}: {}}` })),
  })),
  nested('a diamond of includes', 9, (n) => ({
    'compose.yaml': 'include: [0.yaml]',
    ...filesOf(n, (i) => ({ [`${i}.yaml`]: `include: [${i + 1}.yaml, ${i + 1}.yaml]` })),
    [`${n}.yaml`]: web('expose: [80]'),
  })),
  nested(
    'variables that double',
    30,
    (n) => ({ 'compose.yaml': web(), '.env': `V0=x\n${repeated(n, (i) => `V${i + 1}=$V${i}$V${i}\n`)}` }),
    refused,
  ),
  nested(
    'documents with aliases',
    5,
    (n) => `x-a: &a ${'x'.repeat(10_000)}\nx-b: [${'*a,'.repeat(300)}]\n---\n`.repeat(n) + web(),
    refused,
  ),
];

const lines = (name: string, input: (size: number) => string): Growth<string> => ({
  dimension: 'length',
  name,
  size: 2_000,
  input,
});

export const readers: Reader[] = [
  { name: 'Compose', read, isRefusal, growths },
  {
    name: 'Compose file',
    read: (text: string) => read({ 'compose.yaml': text }),
    isRefusal,
    growths: [],
    samples: [
      web(`command: "a 'b c' \\"d\\" $$(e) \`f\` \${A:-\${B+x}}", ports: ["127.0.0.1:80-81:90-91/udp"], volumes: ["./a:/b:ro"]`),
      `${services(2, traefikLabels)}  web: {extends: s0, depends_on: [s1], mem_limit: 1g, stop_grace_period: 1m3s}\n`,
    ],
  },
  {
    name: '.env',
    read: (text: string) => read({ 'compose.yaml': web('env_file: .env'), '.env': text }),
    isRefusal,
    growths: [],
    samples: [`export A=b # c\nD="e\\n\\0101 \${A:?f} $A"\nG='h\ni'\nJ\nK: $$\n`],
  },
  {
    name: 'Dockerfile',
    read: baseImagesOf,
    isRefusal: () => false,
    growths: [
      lines('continuation lines', (n) => `RUN a \\\n${'b \\\n'.repeat(n)}`),
      lines('unclosed here-documents', (n) => 'RUN <<END\n'.repeat(n)),
      lines('stages', (n) => repeated(n, (i) => `FROM a${i} AS b${i}\n`)),
    ],
    samples: ['# escape=`\nFROM a AS b\nRUN <<END\nc\nEND\nCOPY --from=d `\n e f\n'],
  },
];
