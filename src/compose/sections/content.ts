/** Files that the conversion takes along: `configs`, `secrets`, and mounted files of the project. */
import { resolve } from 'node:path';
import type { ConfigMap, Container, Secret, Volume } from '../../machinery/types.ts';
import { ComposeError } from '../errors.ts';
import { objectName } from '../names.ts';
import { fieldsOf, isFields, isTrue, itemsOf, stringOf, type Value, wordOf } from '../value.ts';
import { type Scope, tellOf } from './scope.ts';

export type Mount = NonNullable<Container['volumeMounts']>[number];

/** What a mount needs besides itself. */
export interface Mounted {
  mount: Mount;
  volume: Volume;
  object?: ConfigMap | Secret | undefined;
}

const key = 'content';

export function configsOf(scope: Scope): Mounted[] {
  return itemsOf(scope.fields.get('configs')).map((item) => mountedFile(scope, item, 'configs'));
}

export function secretsOf(scope: Scope): Mounted[] {
  return itemsOf(scope.fields.get('secrets')).map((item) => mountedFile(scope, item, 'secrets'));
}

function mountedFile(scope: Scope, item: Value, kind: 'configs' | 'secrets'): Mounted {
  const of = isFields(item) ? fieldsOf(item) : new Map([['source', item]]);
  const source = stringOf(of.get('source') ?? item);
  const declared = scope.project[kind].get(source);
  if (!declared) throw new ComposeError(item.place, `${source} is not declared in ${kind}`);
  for (const name of ['uid', 'gid']) {
    const value = of.get(name);
    if (value && stringOf(value) !== '0') tellOf(scope, value, `${kind}.${name}`, 'is ignored: the file is owned by root');
  }
  const target = wordOf(of.get('target')) ?? source;
  const mountPath = target.startsWith('/') ? target : `${kind === 'secrets' ? '/run/secrets/' : '/'}${target}`;
  const about = fieldsOf(declared);
  const name = objectName(wordOf(about.get('name')) ?? source);
  const mode = Number.parseInt(wordOf(of.get('mode')) ?? '0444', 8);
  const volumeName = objectName(kind === 'secrets' ? 'secret' : 'config', source);
  const external = isTrue(about.get('external'));
  if (external) {
    const what = kind === 'secrets' ? 'Secret' : 'ConfigMap';
    tellOf(scope, item, kind, `requires an existing ${what} ${name} with the key ${key} in the namespace`);
  }
  const bytes = external ? undefined : contentOf(scope, declared, source);
  const items = [{ key, path: key, mode }];
  return {
    mount: { name: volumeName, mountPath, subPath: key, readOnly: true },
    volume: {
      name: volumeName,
      ...(kind === 'secrets' ? { secret: { secretName: name, items } } : { configMap: { name, items } }),
    },
    object: bytes && (kind === 'secrets' ? secret(name, bytes) : configMap(name, bytes)),
  };
}

function contentOf({ project, sources }: Scope, declared: Value, name: string): Buffer {
  const of = fieldsOf(declared);
  const [content, variable, file] = [of.get('content'), wordOf(of.get('environment')), wordOf(of.get('file'))];
  if (content) return Buffer.from(stringOf(content));
  if (variable !== undefined) {
    const value = project.variables(variable);
    if (value === undefined) throw new ComposeError(declared.place, `the variable ${variable} must be set`);
    return Buffer.from(value);
  }
  if (file === undefined) throw new ComposeError(declared.place, `${name} requires file, content or environment`);
  const path = resolve(declared.place.folder, file);
  const found = sources.find(path);
  if (!found?.bytes)
    throw new ComposeError(
      declared.place,
      `${path} ${found ? 'is not a regular file, or is larger than 1 MiB' : 'does not exist'}`,
    );
  return found.bytes;
}

const secret = (name: string, bytes: Buffer): Secret => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name },
  data: { [key]: bytes.toString('base64') },
});

function configMap(name: string, bytes: Buffer): ConfigMap {
  const text = bytes.toString();
  const isText = Buffer.from(text).equals(bytes) && !text.includes('\0');
  const content = isText ? { data: { [key]: text } } : { binaryData: { [key]: bytes.toString('base64') } };
  return { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, ...content };
}

/** A file of the project that is mounted at a path. Undefined if it is none to copy: what is empty or no text is written to by its program. */
export function copiedFile({ name, sources }: Scope, path: string, mountPath: string, number: number): Mounted | undefined {
  const { bytes, isExecutable } = sources.find(path) ?? {};
  if (!bytes || bytes.length === 0 || bytes.includes(0)) return undefined;
  const of = objectName(name, 'file', String(number));
  return {
    mount: { name: of, mountPath, subPath: key, readOnly: true },
    volume: { name: of, configMap: { name: of, items: [{ key, path: key, mode: isExecutable ? 0o555 : 0o444 }] } },
    object: configMap(of, bytes),
  };
}
