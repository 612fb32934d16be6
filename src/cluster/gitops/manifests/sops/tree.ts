/** Parses a SOPS file into the tree that sops works on: ordered, typed, and with comments. Pure. */
import {
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type ParsedNode,
  readYaml,
  readYamlSyntax,
  type YamlComment,
  type YamlLocation,
} from '../../../../machinery/bodies/yaml-text.ts';
import { Tally } from '../../../../machinery/manifests/tally.ts';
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

/** The section `sops`. Its rules on which keys to encrypt are not used: each value shows whether it is encrypted. */
export interface Metadata {
  mac: string;
  lastModified: string;
  macOnlyEncrypted: string;
  /** All of its values, among them the data key for each recipient. */
  values: string[];
}

export interface Document {
  text: string;
  /** Undefined if the document is not ours to decrypt. */
  encrypted?: { root: Collection; metadata: Metadata };
}

export const isCollection = (value: Entry['value']): value is Collection => 'entries' in value;
export const isComment = ({ value }: Entry): boolean => !isCollection(value) && value.type === 'comment';
const scalar = (type: string, text: string): Scalar => ({ type, bytes: Buffer.from(text) });

export const marker = 'ENC[AES256_GCM,';
/** The SOPS operator decrypts its objects itself. */
export const operatorKind = 'SopsSecret';

/** Output takes time for each level that a value is in. A deeper file is refused. */
const depthMax = 100;
const tooDeep = () => new UnsupportedForm(`more than ${depthMax} levels`);

function metadataOf(get: (name: string) => unknown, values: string[]): Metadata {
  const text = (name: string) => {
    const value = get(name);
    return typeof value === 'string' ? value : '';
  };
  return { mac: text('mac'), lastModified: text('lastmodified'), macOnlyEncrypted: text('mac_only_encrypted'), values };
}

function stringsIn(node: unknown, found: string[]): string[] {
  if (isScalar(node)) found.push(String(node.value));
  else if (isSeq(node)) for (const item of node.items) stringsIn(item, found);
  else if (isMap(node)) for (const { value } of node.items) stringsIn(value, found);
  return found;
}

export function parseDotenv(text: string, isExact: boolean): Document[] {
  const entries: Entry[] = [];
  const fields = new Map<string, string>();
  // Git or an editor may have converted the line endings.
  const lineEnd = /^sops_mac=.*\r/m.test(text) ? /\r?\n/ : '\n';

  for (const line of text.split(lineEnd).filter((one) => one.trim() !== '')) {
    const [, key, value = ''] = /^([^=]*)=(.*)$/s.exec(line) ?? [];
    if (line.startsWith('#')) {
      if (isExact) entries.push({ value: scalar('comment', line.slice(1)) });
    } else if (key === undefined) {
      if (isExact) throw new UnsupportedForm('a line without =');
    } else if (key.startsWith('sops_')) fields.set(key.slice('sops_'.length), value.replaceAll('\\n', '\n'));
    else entries.push({ key, value: scalar('str', value.replaceAll('\\n', '\n')) });
  }
  const metadata = metadataOf((name) => fields.get(name), [...fields.values()]);
  return [{ text, encrypted: { root: { isList: false, entries }, metadata } }];
}

/** Also parses JSON. Throws YamlProblem, ManifestLimitError or UnsupportedForm. */
export function parseYaml(text: string, fidelity: Fidelity): Document[] {
  const { documents, comments } = readYamlSyntax(text);
  const lines = new LineCounter();
  lines.addNewLine(0);
  for (const { index } of text.matchAll(/\n/g)) lines.addNewLine(index + 1);
  const reader = new TreeReader(lines, fidelity === 'bytes' ? comments : []);
  const tally = new Tally();

  return documents.map((document, index): Document => {
    tally.addDocument('');
    const { contents, range, errors } = document;
    const own = text.slice(range[0], range[2]).replace(/^---/, '');
    const section = isMap(contents) ? document.get('sops') : undefined;
    if (!isMap(section) || document.get('kind') === operatorKind) return { text: own };

    const read = (): Entry['value'] => {
      try {
        if (errors[0]) throw new UnsupportedForm('invalid syntax');
        return reader.read(contents, range[2], 0);
      } catch (error) {
        if (fidelity === 'bytes' || !(error instanceof UnsupportedForm)) throw error;
        return readValues(own, lines.linePos(range[0]).line, tally);
      }
    };

    const body = (read() as Collection).entries.filter(({ key }) => key !== 'sops');
    const hasHeader = fidelity === 'header' && index === 0 && body.length > 0;
    const header = hasHeader ? comments.filter(({ offset }) => offset < contents!.range[0]) : [];
    const entries = [...header.map(commentEntry), ...body];
    const metadata = metadataOf((name) => section.get(name), stringsIn(section, []));
    return { text: own, encrypted: { root: { isList: false, entries }, metadata } };
  });
}

const commentEntry = ({ source }: YamlComment) => ({ value: scalar('comment', source.slice(1)) });

/** Unencrypted parts may be edited by hand, and then have aliases, tags or numbers like 0644. They are read as in any manifest. */
function readValues(text: string, firstLine: number, tally: Tally): Entry['value'] {
  const { value, location, duplicates, aliasBytes } = readYaml(text, { locations: true, firstLine });
  if (duplicates.length > 0) throw new UnsupportedForm('duplicate keys');
  tally.addAliases('', aliasBytes);
  return treeOf(value, location!, 0);
}

function treeOf(value: unknown, location: YamlLocation, depth: number): Entry['value'] {
  if (depth > depthMax) throw tooDeep();
  if (typeof value === 'string') return scalar('str', value);
  if (typeof value === 'number' && !Number.isFinite(value)) return scalar('float', String(value).replace('Infinity', 'Inf'));
  if (typeof value !== 'object' || value === null) return plainScalar(String(value));
  if (Array.isArray(value))
    return { isList: true, entries: value.map((item, index) => ({ value: treeOf(item, location.at(index), depth + 1) })) };

  // JavaScript puts numeric keys first, but the MAC follows the file.
  const members = Object.entries(value).map(([key, member]) => ({ key, member, at: location.at(key) }));
  members.sort((a, b) => a.at.line - b.at.line);
  return { isList: false, entries: members.map(({ key, member, at }) => ({ key, value: treeOf(member, at, depth + 1) })) };
}

/** A comment belongs to the collection in whose column it starts, which is where sops puts it. */
class TreeReader {
  readonly #lines: LineCounter;
  /** Those that are not in the tree yet, the next one last. */
  readonly #comments: YamlComment[];

  constructor(lines: LineCounter, comments: readonly YamlComment[]) {
    this.#lines = lines;
    this.#comments = comments.toSorted((a, b) => b.offset - a.offset);
  }

  /** `end` is the offset of whatever follows the node. */
  read(node: ParsedNode | null, end: number, depth: number): Entry['value'] {
    if (depth > depthMax) throw tooDeep();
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

      if (isMap(key) || isSeq(key)) throw new UnsupportedForm('a map or list as a key');

      // Decryption moves an inline comment to a line of its own.
      const inline = isScalar(value) ? this.#take(this.#lineEnd(value.range[0])) : [];
      const entry = { key: key?.toString(), value: this.read(value, starts[index + 1] ?? end, depth + 1) };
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
    return this.#lines.linePos(offset).col - 1;
  }

  /** -1 in a last line that has no line break. */
  #lineEnd(offset: number): number {
    return (this.#lines.lineStarts[this.#lines.linePos(offset).line] ?? 0) - 1;
  }
}

/** As Go prints them. */
const nonFinite = new Map([
  ['.inf', '+Inf'],
  ['-.inf', '-Inf'],
  ['.nan', 'NaN'],
]);

let digitsFormat: Intl.NumberFormat | undefined;

function plainDigits(number: number): string {
  digitsFormat ??= new Intl.NumberFormat('en-US', { useGrouping: false, maximumSignificantDigits: 21 });
  return digitsFormat.format(number);
}

/** Knows the forms that sops writes. */
function plainScalar(text: string): Scalar {
  if (/^(?:null|~|)$/.test(text)) return scalar('null', '');
  if (/^(?:true|false)$/i.test(text)) return scalar('bool', /^t/i.test(text) ? 'True' : 'False');
  if (/^-?(?:0|[1-9]\d*)$/.test(text)) return scalar('int', text);
  if (/^\d{4}-\d\d-\d\dT\d\d:\d\d:[\d.]+(?:Z|[-+]\d\d:\d\d)$/.test(text)) return scalar('time', text);
  if (/^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[-+]\d+)?$/.test(text) && Number.isFinite(Number(text)))
    return scalar('float', plainDigits(Number(text)));
  if (nonFinite.has(text)) return scalar('float', nonFinite.get(text)!);
  if (isTyped(text)) throw new UnsupportedForm('an unencrypted number or date in a notation that sops does not write');
  return scalar('str', text);
}
