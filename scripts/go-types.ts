/** The Go types of the Kubernetes API and their Protobuf messages, from data/pbfields.tsv. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ProtoField, ProtoMessage } from '../src/api/protobuf/types.ts';

/** The rows of a table in data/, without its header. */
export function table(file: string): string[][] {
  const lines = readFileSync(join(import.meta.dirname, '../data', file), 'utf8').split('\n');
  return lines
    .slice(1)
    .filter((line) => line !== '')
    .map((line) => line.split('\t'));
}

/** `apps/v1` → `apps.v1`, `apimachinery/pkg/apis/meta/v1` → `meta.v1`. */
function shortPackage(path: string): string {
  return path.split('/').slice(-2).join('.');
}

export interface GoField {
  number: number;
  go: string;
  /** The option in its JSON tag: `omitempty`, `omitzero`, `inline` or none. */
  json: string;
}

type GoFields = Map<string, GoField>;

function readProtoTypes(rows: string[][]): Map<string, GoFields> {
  const types = new Map<string, GoFields>();
  for (const [path, type, jsonField, number, go, json = ''] of rows) {
    const name = `${shortPackage(path!)}.${type}`;
    const fields: GoFields = types.get(name) ?? new Map();
    // A struct without fields has one such row.
    if (jsonField !== '(none)') fields.set(jsonField!, { number: Number(number), go: go!, json });
    types.set(name, fields);
  }
  return types;
}

/** Messages that have a special form in JSON. */
const specialMessages: Record<string, ProtoField['type']> = {
  'resource.Quantity': 'quantity',
  'intstr.IntOrString': 'intOrString',
  'runtime.RawExtension': 'raw',
  'meta.v1.Time': 'time',
  'meta.v1.MicroTime': 'microtime',
  'meta.v1.Duration': 'duration',
  'meta.v1.FieldsV1': 'raw',
  'apiextensions.v1.JSON': 'raw',
  'apiextensions.v1.JSONSchemaPropsOrBool': 'schemaOrBool',
  'apiextensions.v1.JSONSchemaPropsOrArray': 'schemaOrArray',
  'apiextensions.v1.JSONSchemaPropsOrStringArray': 'schemaOrStrings',
};
/** Go's names for maps and lists. ExtraValue is a message around its list, so it has its own type. */
const goAliases: Record<string, string> = {
  ResourceList: 'map[string]resource.Quantity',
  JSONSchemaDependencies: 'map[string]JSONSchemaPropsOrStringArray',
  JSONSchemaDefinitions: 'map[string]JSONSchemaProps',
  ValidationRules: '[]ValidationRule',
};
const scalars: Record<string, ProtoField['type']> = {
  string: 'string',
  bool: 'bool',
  int32: 'int',
  int64: 'int',
  uint32: 'int',
  uint64: 'int',
  float64: 'double',
};
export const packageAliases: Record<string, string> = {
  metav1: 'meta.v1',
  corev1: 'core.v1',
  apiv1: 'core.v1',
  batchv1: 'batch.v1',
  authenticationv1: 'authentication.v1',
  authorizationv1: 'authorization.v1',
};

export class GoTypes {
  readonly types: Map<string, GoFields>;
  readonly #stringTypes = new Set(table('string-types.tsv').map(([name]) => name));

  constructor(rows = table('pbfields.tsv')) {
    this.types = readProtoTypes(rows);
  }

  /** The full name of a type as written inside package `home`. */
  nameOf(go: string, home: string): string {
    const [qualifier, type] = go.includes('.') ? (go.split('.') as [string, string]) : [undefined, go];
    if (qualifier === undefined) return `${home}.${type}`;
    if (packageAliases[qualifier]) return `${packageAliases[qualifier]}.${type}`;
    if (qualifier !== 'v1') return go;
    // A plain `v1` means the stable version in whichever package has that type.
    const candidates = ['core', 'meta', home.split('.')[0], 'authentication'].map((group) => `${group}.v1.${type}`);
    return candidates.find((name) => this.types.has(name)) ?? `core.v1.${type}`;
  }

  /** Finds a field, also in inlined structs. */
  field(type: string, field: string): GoField | undefined {
    const fields = this.types.get(type);
    const own = fields?.get(field);
    if (own) return own;
    for (const [name, { go }] of fields ?? []) {
      if (!name.startsWith('(inline')) continue;
      const found = this.field(this.nameOf(go, homeOf(type)), field);
      if (found) return found;
    }
    return undefined;
  }

  #message({ go, number, json }: GoField, owner: string): ProtoField {
    const field: ProtoField = { number, type: 'string' };
    if (json === '') field.keepsZero = true;
    let rest = go;
    if (rest.startsWith('*')) {
      field.pointer = true;
      rest = rest.slice(1);
    }
    rest = goAliases[rest.split('.').at(-1)!] ?? rest;
    const map = /^map\[[\w.]+\](.*)$/.exec(rest);
    if (map) {
      field.container = 'map';
      rest = map[1]!;
    } else if (rest.startsWith('[]') && rest !== '[]byte') {
      field.container = 'list';
      rest = rest.slice(2);
    }
    return { ...field, ...this.#value(rest, owner) };
  }

  #value(go: string, owner: string): Pick<ProtoField, 'type' | 'ref'> {
    if (go === '[]byte') return { type: 'bytes' };
    if (go === 'ExtraValue' || go.endsWith('.ExtraValue') || go === 'Verbs') return { type: 'strings' };
    const name = this.nameOf(go, homeOf(owner));
    const simple = scalars[go] ?? specialMessages[name];
    if (simple) return { type: simple };
    // A beta package may use the type of its stable version.
    const ref = [name, name.replace(/\.v\d+\w+\./, '.v1.')].find((candidate) => this.types.has(candidate));
    if (ref) return { type: 'message', ref };
    if (this.#stringTypes.has(go.split('.').at(-1))) return { type: 'string' };
    throw new Error(
      `${owner} uses the unknown Go type ${go}: add a struct's fields to data/pbfields.tsv, or a string type to data/string-types.tsv`,
    );
  }

  /** Throws when a field has a type that is in neither table. */
  messages(): Map<string, ProtoMessage> {
    const messages = new Map<string, ProtoMessage>();
    for (const [name, fields] of this.types) {
      const message: ProtoMessage = {};
      for (const [jsonField, field] of fields) {
        message[jsonField] = this.#message(field, name);
        if (jsonField.startsWith('(inline')) message[jsonField].inline = true;
      }
      messages.set(name, message);
    }
    return messages;
  }
}

export const homeOf = (type: string) => type.split('.').slice(0, 2).join('.');
