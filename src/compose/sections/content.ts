/** Files embedded in the manifests: `configs`, `secrets`, and mounted project files. */

import type { ConfigMap, Secret, Volume } from '../../machinery/kinds/types.ts';
import type { VolumeMount } from '../../machinery/pods/anonymous-volumes.ts';
import { type FileOwner, contentKey as key } from '../../machinery/pods/compose-options.ts';
import { ComposeError } from '../errors.ts';
import { objectName } from '../names.ts';
import { requiredFile } from '../sources.ts';
import { externalOf, fieldsOf, isFields, isText, itemsOf, longFormOf, stringOf, type Value, wordOf } from '../value.ts';
import { hostPathOf, isSecretFile } from './environment.ts';
import { reportKey, reportOtherKeys, reportUnknownKeys, type Scope } from './scope.ts';
import { isSecret } from './secret-values.ts';

/** A mount and its dependencies. */
export interface Mounted {
  mount: VolumeMount;
  volume: Volume;
  object?: ConfigMap | Secret | undefined;
  /** Default: root. */
  owner?: FileOwner | undefined;
}

type Kind = 'configs' | 'secrets';

export function contentsOf(scope: Scope): Mounted[] {
  const found: Mounted[] = [];
  const taken = new Set<string>();
  const uniqueName = (plain: string) => {
    const name = taken.has(plain) ? objectName(String(found.length), plain) : plain;
    taken.add(name);
    return name;
  };
  for (const kind of ['configs', 'secrets'] as const) {
    for (const item of itemsOf(scope.fields.get(kind))) found.push(mountedFile(scope, item, kind, uniqueName));
  }
  return found;
}

function mountedFile(scope: Scope, item: Value, kind: Kind, uniqueName: (plain: string) => string): Mounted {
  const fields = longFormOf(item, 'source');
  if (isFields(item)) reportUnknownKeys(scope, item, kind, ['source', 'target', 'uid', 'gid', 'mode']);
  const source = stringOf(fields.get('source') ?? item);
  const declared = scope.project[kind].get(source);
  if (!declared) throw new ComposeError(item.location, `${source} is not declared in ${kind}`);
  reportOtherKeys(scope.report, fieldsOf(declared), `${kind}.${source}`, ['name', 'external', 'file', 'content', 'environment']);
  const target = wordOf(fields.get('target')) ?? source;
  const mountPath = target.startsWith('/') ? target : `${kind === 'secrets' ? '/run/secrets/' : '/'}${target}`;
  const external = externalOf(declared);
  const what = kind === 'secrets' ? 'Secret' : 'ConfigMap';
  const plainName = objectName(external.name ?? source);
  const name = external.isExternal ? plainName : scope.naming.nameOf(what, plainName);
  // Each mount has its own mode and owner, so it needs a volume of its own.
  const plain = objectName(...(scope.pod === scope.name ? [] : [scope.name]), kind === 'secrets' ? 'secret' : 'config', source);
  const volumeName = uniqueName(plain);
  if (external.isExternal) {
    reportKey(scope, item, kind, `requires an existing ${what} ${name} with the key ${key} in the namespace`);
  }
  const [uid = 0, gid = 0] = ['uid', 'gid'].map((id) => {
    const word = wordOf(fields.get(id)) ?? '0';
    if (/^\d+$/.test(word)) return Number(word);
    reportKey(scope, fields.get(id)!, `${kind}.${id}`, 'is ignored: use a numeric ID');
    return 0;
  });
  const bytes = external.isExternal ? undefined : contentOf(scope, declared, source);
  scope.project.budget.spend(bytes?.length ?? 0, item.location);
  const file = { volumeName, mountPath, bytes, mode: modeOf(fields.get('mode')), uid, gid };
  if (kind === 'configs' && bytes && hasVariables(scope, declared))
    return copy({ ...file, kind: 'secrets', name: `${name}.config` });
  return copy({ ...file, kind, name });
}

function hasVariables(scope: Scope, declared: Value): boolean {
  const [content, file] = ['content', 'file'].map((key) => fieldsOf(declared).get(key));
  if (content) return isSecret(scope, content);
  if (file) return isSecretFile(scope, hostPathOf(scope, file, stringOf(file)));
  return !scope.hasPlainValues;
}

/** A string is parsed as octal; a YAML number is used as is. */
function modeOf(value: Value | undefined): number {
  if (!value || wordOf(value) === undefined) return 0o444;
  const mode = isText(value) && value.typed ? Number(value.typed) : Number(`0o${stringOf(value).replace(/^0o/, '')}`);
  if (!(mode >= 0 && mode <= 0o777)) throw new ComposeError(value.location, 'invalid mode: expected a value such as 0440');
  return mode;
}

function contentOf(scope: Scope, declared: Value, name: string): Buffer {
  const fields = fieldsOf(declared);
  const [content, variable, file] = [fields.get('content'), wordOf(fields.get('environment')), fields.get('file')];
  if (content) return Buffer.from(stringOf(content));
  if (variable !== undefined) {
    const value = scope.project.variables(variable);
    if (value === undefined) throw new ComposeError(declared.location, `the variable ${variable} must be set`);
    return Buffer.from(value);
  }
  if (file === undefined) throw new ComposeError(declared.location, `${name} requires file, content or environment`);
  return requiredFile(scope.sources, hostPathOf(scope, file, stringOf(file)), file.location);
}

interface Copy extends Omit<FileOwner, 'volume'> {
  kind: Kind;
  /** The name of the Secret or ConfigMap. */
  name: string;
  volumeName: string;
  mountPath: string;
  /** Undefined if the object already exists. */
  bytes: Buffer | undefined;
  mode: number;
}

/** A read-only file from a Secret or ConfigMap. */
export function copy({ kind, name, volumeName, mountPath, bytes, mode, uid, gid }: Copy): Mounted {
  const items = [{ key, path: key, mode }];
  return {
    mount: { name: volumeName, mountPath, subPath: key, readOnly: true },
    volume: {
      name: volumeName,
      ...(kind === 'secrets' ? { secret: { secretName: name, items } } : { configMap: { name, items } }),
    },
    object: bytes && (kind === 'secrets' ? secret(name, bytes) : configMap(name, bytes)),
    owner: uid + gid > 0 ? { volume: volumeName, uid, gid } : undefined,
  };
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
