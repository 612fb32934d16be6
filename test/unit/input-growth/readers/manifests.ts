/** The sources of GitOps: manifests, kustomizations, SOPS files and Helm's records. Parsers run inline, so that their time counts. */
import { createCipheriv, createHash } from 'node:crypto';
import { armor, Encrypter, generateIdentity, identityToRecipient } from 'age-encryption';
import { filesOf } from '../../../../src/cluster/gitops/manifests/files.ts';
import { Sops } from '../../../../src/cluster/gitops/manifests/sops/index.ts';
import { contentsAt, type Tools } from '../../../../src/cluster/gitops/manifests/source-tree.ts';
import { ManifestError } from '../../../../src/machinery/errors.ts';
import { packRelease } from '../../../../src/machinery/helm/helm-releases.ts';
import { outlinesIn, releaseOutliner } from '../../../../src/machinery/helm/release-outlines.ts';
import { inlinePacer } from '../../../support/inline-pacer.ts';
import { type Growth, type Reader, refused, repeated } from '../reader.ts';

type Tree = [path: string, text: string][];

const identity = await generateIdentity();
const tools: Tools = { pacer: inlinePacer, kustomize: async () => Buffer.alloc(0), ageKeys: async () => [identity] };
const isRefusal = (error: unknown) => error instanceof ManifestError;
const growth = <Input>(
  dimension: Growth<Input>['dimension'],
  name: string,
  size: number,
  input: (size: number) => Input,
  more = {},
): Growth<Input> => ({ dimension, name, size, input, ...more });
const times = <T>(count: number, make: (index: number) => T) => Array.from({ length: count }, (_, index) => make(index));
const read = (tree: Tree, path: string) =>
  contentsAt(filesOf(new Map(tree.map(([name, text]) => [name, Buffer.from(text)]))), path, tools);

const object = (index: number, more = '') => `{apiVersion: v1, kind: Pod, metadata: {name: p${index}}, ${more}}`;
const list = (items: string) => `{apiVersion: v1, kind: List, items: [${items}]}`;
const aliased = (index: number) => object(index, `a: &a [${'x,'.repeat(300)}], b: [${'*a,'.repeat(300)}]`);

const texts: Growth<string>[] = [
  growth('length', 'objects', 20, (n) => repeated(n, (i) => `${object(i)}\n---\n`), { sizeAtLimit: 2_000 }),
  growth('length', 'empty documents', 50, (n) => repeated(n, (i) => `# ${i}\n---\n`), { sizeAtLimit: 49_000 }),
  growth('length', 'items of a List', 20, (n) => list(repeated(n, object, ',')), { sizeAtLimit: 2_000 }),
  growth('length', 'directives', 1_000, (n) => `${'%a\n \u2028'.repeat(n)}\n---\n`, refused),
  growth('depth', 'Lists in Lists', 20, (n) => times(n, object).reduce((inner, one) => list(`${one},${inner}`))),
];

const kustomization = (directory: string, text: string): Tree[0] => [`${directory}/kustomization.yaml`, `${text}\n`];
const charts = (count: number): Tree => times(count, (i) => [`d0/charts/${i}`, '']);

const trees: Growth<Tree>[] = [
  growth('length', 'files in a directory', 300, (n) => times(n, (i) => [`d0/${i}.yaml`, 'a: b\n']), { sizeAtLimit: 24_000 }),
  growth('depth', 'directories', 100, (n) => [[`d0/${'a/'.repeat(n)}a.yaml`, object(0)]]),
  growth(
    'references',
    'one directory',
    200,
    (n) => [kustomization('d0', `resources: [${'charts,'.repeat(n)}]`), ...charts(n)],
    refused,
  ),
  growth('references', 'charts', 100, (n) => [kustomization('d0', `a: [${'{helmCharts: a},'.repeat(n)}]`), ...charts(n)]),
  growth(
    'nested references',
    'diamonds of bases',
    10,
    (n) =>
      times(n, (i) => [
        kustomization(`d${i}`, `resources: [../l${i}, ../r${i}]`),
        ...['l', 'r'].map((side) => kustomization(side + i, `resources: [../d${i + 1}]`)),
      ]).flat(),
    { sizeAtLimit: 10_000 },
  ),
];

const dataKey = Buffer.alloc(32, 1);
const encrypter = new Encrypter();
encrypter.addRecipient(await identityToRecipient(identity));
const stanza = armor.encode(await encrypter.encrypt(dataKey));

function sealed(text: string, path: string): string {
  const iv = Buffer.alloc(32, 2);
  const cipher = createCipheriv('aes-256-gcm', dataKey, iv).setAAD(Buffer.from(path));
  const data = Buffer.concat([cipher.update(text), cipher.final()]).toString('base64');
  return `ENC[AES256_GCM,data:${data},iv:${iv.toString('base64')},tag:${cipher.getAuthTag().toString('base64')},type:str]`;
}

/** `values` are those of the file, joined. */
const macOf = (values: string) => sealed(createHash('sha512').update(values).digest('hex').toUpperCase(), 'now');
const metadata = (values: string, age = stanza) => JSON.stringify({ lastmodified: 'now', mac: macOf(values), age });
const sops = (body: string, values = '', age = stanza) => `${body}\nsops: ${metadata(values, age)}\n`;
const sealedKeys = (count: number) => repeated(count, (i) => `# note\nk${i}: ${sealed('v', `k${i}:`)}\n`);

const secrets: Growth<string>[] = [
  growth('length', 'values and comments', 30, (n) => sops(sealedKeys(n), 'v'.repeat(n)), { sizeAtLimit: 100_000 }),
  growth('length', 'one line', 300, (n) => `{"a": [${repeated(n, () => '["v"]', ',')}], "sops": ${metadata('v'.repeat(n))}}`),
  growth('length', 'a damaged value', 1_000, (n) => sops(`a: ENC[AES256_GCM,data:${',iv:a,tag:a,type:a'.repeat(n)}`), refused),
  growth('length', 'a long key with many values', 500, (n) => sops(`? ${'k'.repeat(20 * n)}\n: [${'v,'.repeat(n)}]`), refused),
  growth('references', 'recipients', 300, (n) => sops('a: v', 'v', stanza.replace('YWdl', 'AAAA').repeat(n)), refused),
  growth('depth', 'lists', 30, (n) => sops(`a: ${'['.repeat(n)}${'v,'.repeat(n)}${']'.repeat(n)}`, 'v'.repeat(n)), refused),
  growth('depth', 'keys in keys', 10, (n) => sops(`a: ${'{'.repeat(n)}"v"${'}'.repeat(n)}`), refused),
];

export const readers: (Reader<string> | Reader<Tree>)[] = [
  {
    name: 'a manifest file',
    read: (text: string) => read([['a.yaml', text]], 'a.yaml'),
    isRefusal,
    growths: [
      ...texts,
      growth('nested references', 'aliases in each document', 11, (n) => repeated(n, () => `${aliased(0)}\n---\n`), refused),
    ],
    samples: [
      `%YAML 1.1\n---\n${list(object(0, 'a: &a [b], c: *a'))}\n---\napiVersion: v1\nkind: Secret\nmetadata:\n  name: a\ndata: {a: YQ==}\n`,
    ],
  },
  { name: 'a directory with kustomizations', read: (tree: Tree) => read(tree, 'd0'), isRefusal, growths: trees },
  {
    name: 'a SOPS file',
    read: (text: string) => new Sops(tools).decrypted(Buffer.from(text), 'a.yaml'),
    isRefusal,
    growths: secrets,
    samples: [
      sops(`${sealedKeys(1)}l:\n  - a # b\n  - {c: 1.5}`, 'va1.5'),
      `#a\nk=${sealed('v', 'k:')}\nsops_age=${stanza.replaceAll('\n', '\\n')}\nsops_lastmodified=now\nsops_mac=${macOf('v')}\n`,
    ],
  },
  {
    name: 'a Helm release',
    read: (manifest: string) => outlinesIn(releaseOutliner.parse({ text: packRelease({ manifest }) }), 'a'),
    isRefusal,
    growths: texts,
  },
];
