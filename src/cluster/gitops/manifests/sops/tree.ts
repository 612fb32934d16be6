/** Parses a SOPS file into the tree that sops works on: ordered, typed, and with comments. Pure. */
import { isDeep } from '../../../../machinery/bodies/depth.ts';
import {
  isMap,
  isScalar,
  isSeq,
  type ParsedNode,
  readYaml,
  readYamlSyntax,
  type YamlComment,
  type YamlLocation,
} from '../../../../machinery/bodies/yaml-text.ts';
import { isTyped } from './yaml-strings.ts';

/** The file cannot be decrypted to what sops would write. The message continues "it has", and shows no value. */
export class UnsupportedForm extends Error {}

/** What the output keeps: the bytes of `sops decrypt`; the values and the comments before them, such as `#cloud-config`; or the values. */
export type Fidelity = 'bytes' | 'header' | 'values';

export interface Scalar {
  /** `null`, or the type of an encrypted value: str, int, float, bool, time or comment. */
  type: string;
  /** As the MAC covers it. */
  bytes: Buffer;
}

export interface Collection {
  isList: boolean;
  entries: Entry[];
}

/** A comment is an entry of its own. An inline one precedes the entry on whose line it is. */
export interface Entry {
  key?: string | undefined;
  value: Scalar | Collection;
  isInline?: boolean;
}

export interface Document {
  text: string;
  /** Undefined if the document is not ours to decrypt. */
  encrypted?: { root: Collection; metadata: Record<string, unknown> };
}

export const isCollection = (value: Entry['value']): value is Collection => 'entries' in value;
export const isComment = ({ value }: Entry): boolean => !isCollection(value) && value.type === 'comment';
const scalar = (type: string, text: string): Scalar => ({ type, bytes: Buffer.from(text) });

export const marker = 'ENC[AES256_GCM,';
/** The SOPS operator decrypts its objects itself. */
export const operatorKind = 'SopsSecret';

export function parseDotenv(text: string, isExact: boolean): Document[] {
  const entries: Entry[] = [];
  const metadata: Record<string, string> = {};
  // Git or an editor may have converted the line endings.
  const lineEnd = /^sops_mac=.*\r/m.test(text) ? /\r?\n/ : '\n';

  for (const line of text.split(lineEnd).filter((one) => one.trim() !== '')) {
    const [, key, value = ''] = /^([^=]*)=(.*)$/s.exec(line) ?? [];
    if (line.startsWith('#')) {
      if (isExact) entries.push({ value: scalar('comment', line.slice(1)) });
    } else if (key === undefined) {
      if (isExact) throw new UnsupportedForm('a line without =');
    } else if (key.startsWith('sops_')) metadata[key.slice('sops_'.length)] = value.replaceAll('\\n', '\n');
    else entries.push({ key, value: scalar('str', value.replaceAll('\\n', '\n')) });
  }
  return [{ text, encrypted: { root: { isList: false, entries }, metadata } }];
}

/** Also parses JSON. Throws YamlProblem or UnsupportedForm. */
export function parseYaml(text: string, fidelity: Fidelity): Document[] {
  const { documents, comments } = readYamlSyntax(text);
  const reader = new TreeReader(text, fidelity === 'bytes' ? comments : []);

  return documents.map((document, index): Document => {
    const { contents, range, errors } = document;
    const own = text.slice(range[0], range[2]).replace(/^---/, '');
    const metadata = isMap(contents) ? document.get('sops') : undefined;
    if (!isMap(metadata) || document.get('kind') === operatorKind) return { text: own };

    const read = (): Entry['value'] => {
      try {
        if (errors[0]) throw new UnsupportedForm('invalid syntax');
        return reader.read(contents, range[2]);
      } catch (error) {
        if (fidelity === 'bytes' || !(error instanceof UnsupportedForm)) throw error;
        return readValues(own, text.slice(0, range[0]).split('\n').length);
      }
    };

    const body = (read() as Collection).entries.filter(({ key }) => key !== 'sops');
    const hasHeader = fidelity === 'header' && index === 0 && body.length > 0;
    const header = hasHeader ? comments.filter(({ offset }) => offset < contents!.range[0]) : [];
    const entries = [...header.map(commentEntry), ...body];
    return { text: own, encrypted: { root: { isList: false, entries }, metadata: metadata.toJSON() } };
  });
}

const commentEntry = ({ source }: YamlComment) => ({ value: scalar('comment', source.slice(1)) });

/** Unencrypted parts may be edited by hand, and then have aliases, tags or numbers like 0644. They are read as in any manifest. */
function readValues(text: string, firstLine: number): Entry['value'] {
  const { value, location, duplicates } = readYaml(text, { locations: true, firstLine });
  if (duplicates.length > 0) throw new UnsupportedForm('duplicate keys');
  if (isDeep(value)) throw new UnsupportedForm('a circular alias, or too many levels');
  return treeOf(value, location!);
}

function treeOf(value: unknown, location: YamlLocation): Entry['value'] {
  if (typeof value === 'string') return scalar('str', value);
  if (typeof value === 'number' && !Number.isFinite(value)) return scalar('float', String(value).replace('Infinity', 'Inf'));
  if (typeof value !== 'object' || value === null) return plainScalar(String(value));
  if (Array.isArray(value))
    return { isList: true, entries: value.map((item, index) => ({ value: treeOf(item, location.at(index)) })) };

  // JavaScript puts numeric keys first, but the MAC follows the file.
  const members = Object.entries(value).sort(([a], [b]) => location.at(a).line - location.at(b).line);
  return { isList: false, entries: members.map(([key, member]) => ({ key, value: treeOf(member, location.at(key)) })) };
}

/** A comment belongs to the collection in whose column it starts, which is where sops puts it. */
class TreeReader {
  readonly #text: string;
  /** Those that are not in the tree yet, the next one last. */
  readonly #comments: YamlComment[];

  constructor(text: string, comments: readonly YamlComment[]) {
    this.#text = text;
    this.#comments = comments.toSorted((a, b) => b.offset - a.offset);
  }

  /** `end` is the offset of whatever follows the node. */
  read(node: ParsedNode | null, end: number): Entry['value'] {
    if (node === null) return scalar('null', '');
    if (node.tag) throw new UnsupportedForm('a YAML tag');
    if (isScalar(node)) return node.type === 'PLAIN' ? plainScalar(node.source) : scalar('str', node.source);
    if (!isMap(node) && !isSeq(node)) throw new UnsupportedForm('a YAML alias');

    const column = this.#column(node.range[0]);
    const items = isSeq(node) ? node.items.map((value) => ({ key: undefined, value })) : node.items;
    // A comment may be between a dash and its item.
    const tokens = node.srcToken?.type === 'block-seq' ? node.srcToken.items.flatMap(({ start }) => start) : [];
    const dashes = tokens.filter(({ type }) => type === 'seq-item-ind');
    const starts = items.map(({ key, value }, index) => dashes[index]?.offset ?? (key ?? value)!.range[0]);

    const entries = items.flatMap(({ key, value }, index): Entry[] => {
      const head = this.#take(starts[index]!, column);
      if (this.#nextOffset() < starts[index]!) throw new UnsupportedForm('a comment that is not aligned with an entry');

      // Decryption moves an inline comment to a line of its own.
      const inline = isScalar(value) ? this.#take(this.#text.indexOf('\n', value.range[0])) : [];
      const entry = { key: key?.toString(), value: this.read(value, starts[index + 1] ?? end) };
      return [...head, ...inline.map((one) => ({ ...one, isInline: !one.value.bytes.includes(marker) })), entry];
    });

    const foot = this.#take(end, column);
    const last = items.at(-1)?.value;
    // sops may take it for a comment of the inner block, and then leaves it encrypted.
    if (foot.length > 0 && column > 0 && (isMap(last) || isSeq(last)) && !last.flow)
      throw new UnsupportedForm('a comment at the end of nested blocks');
    return { isList: isSeq(node), entries: [...entries, ...foot] };
  }

  #take(end: number, column?: number): { value: Scalar }[] {
    const entries: { value: Scalar }[] = [];
    while (this.#nextOffset() < end && (column === undefined || this.#column(this.#nextOffset()) === column))
      entries.push(commentEntry(this.#comments.pop()!));
    return entries;
  }

  #nextOffset(): number {
    return this.#comments.at(-1)?.offset ?? Number.POSITIVE_INFINITY;
  }

  #column(offset: number): number {
    return offset - this.#text.lastIndexOf('\n', offset) - 1;
  }
}

/** As Go prints them. */
const nonFinite = new Map([
  ['.inf', '+Inf'],
  ['-.inf', '-Inf'],
  ['.nan', 'NaN'],
]);

/** Knows the forms that sops writes. */
function plainScalar(text: string): Scalar {
  if (/^(?:null|~|)$/.test(text)) return scalar('null', '');
  if (/^(?:true|false)$/i.test(text)) return scalar('bool', /^t/i.test(text) ? 'True' : 'False');
  if (/^-?(?:0|[1-9]\d*)$/.test(text)) return scalar('int', text);
  if (/^\d{4}-\d\d-\d\dT\d\d:\d\d:[\d.]+(?:Z|[-+]\d\d:\d\d)$/.test(text)) return scalar('time', text);
  if (/^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[-+]\d+)?$/.test(text) && Number.isFinite(Number(text)))
    return scalar('float', Number(text).toLocaleString('en-US', { useGrouping: false, maximumSignificantDigits: 21 }));
  if (nonFinite.has(text)) return scalar('float', nonFinite.get(text)!);
  if (isTyped(text)) throw new UnsupportedForm('an unencrypted number or date in a notation that sops does not write');
  return scalar('str', text);
}
