/**
 * Prepares a YAML document's nodes, in one pass, so that they convert to JSON: keys become strings, and each alias is replaced by its
 * anchor's node. The library would search the whole document for each alias. Pure.
 */
import {
  type Alias,
  isAlias,
  isCollection,
  isMap,
  isNode,
  isScalar,
  isSeq,
  type LineCounter,
  type Node,
  type Pair,
  type Scalar,
} from 'yaml';
import { sizeText } from '../../lib/text/size-text.ts';
import { jsonDepthMax, tooDeepText } from './depth.ts';
import { jsonInteger } from './exact-json.ts';
import { duplicatesMax } from './json-text.ts';

/** Aliases can expand a small text into a huge value. A document to which they would add more is refused. */
export const aliasBytesMax = 4 << 20;
/** What a value counts beside its characters, so that many small ones reach the limit too. */
const valueBytes = 16;

export class YamlProblem extends Error {
  /** The line of a syntax error. */
  line?: number;
}

export const tooDeep = (): YamlProblem => new YamlProblem(`yaml: ${tooDeepText}`);

/** An unquoted number or word such as `off`. Only the consumer knows whether it is meant as a string. */
export class Unquoted {
  readonly value: number | boolean;
  readonly text: string;

  constructor(value: number | boolean, text: string) {
    this.value = value;
    this.text = text;
  }
}

interface Anchor {
  node: Node;
  /** Its size and number of levels, with its aliases expanded. Undefined while it is being read. */
  extent?: { bytes: number; height: number };
}

export class NodePreparation {
  /** Lines such as `line 4: key "a" already set in map`. */
  readonly duplicates: string[] = [];
  aliasBytes = 0;

  readonly #lines: LineCounter;
  readonly #keepsUnquoted: boolean;
  readonly #anchors = new Map<string, Anchor>();
  /** The size of all nodes so far. */
  #bytes = 0;
  /** The greatest depth so far within the innermost anchor. */
  #deepest = 0;
  #isInKey = false;

  constructor(lines: LineCounter, keepsUnquoted: boolean) {
    this.#lines = lines;
    this.#keepsUnquoted = keepsUnquoted;
  }

  /** Returns the node that takes this one's place. Throws YamlProblem. */
  value<T>(node: T, depth = 0): T {
    const prepared = this.#node(node, depth);
    if (isScalar(prepared) && !this.#isInKey) this.#convert(prepared);
    return prepared as T;
  }

  #node(node: unknown, depth: number): unknown {
    if (isAlias(node)) return this.#expanded(node, depth);
    if (!isNode(node)) return node;
    if (node.anchor === undefined) return this.#visit(node, depth);

    const anchor: Anchor = { node };
    const [bytesBefore, deepestBefore] = [this.#bytes, this.#deepest];
    this.#anchors.set(node.anchor, anchor);
    node.anchor = undefined;
    this.#deepest = depth;
    this.#visit(node, depth);
    anchor.extent = { bytes: this.#bytes - bytesBefore, height: this.#deepest - depth };
    this.#reach(deepestBefore);
    return node;
  }

  #visit(node: Node, depth: number): Node {
    this.#reach(depth);
    this.#bytes += valueBytes + (isScalar(node) ? (node.source?.length ?? 0) : 0);
    if (isSeq(node)) node.items = node.items.map((item) => this.value(item, depth + 1));
    if (isMap(node)) {
      const seen = new Set<string>();
      for (const pair of node.items) this.#pair(pair, seen, depth + 1);
    }
    return node;
  }

  #reach(depth: number): void {
    if (depth > jsonDepthMax) throw tooDeep();
    this.#deepest = Math.max(this.#deepest, depth);
  }

  #expanded(alias: Alias, depth: number): Node {
    const { node, extent } = this.#anchors.get(alias.source) ?? {};
    if (!node) throw this.#problem(alias, `unknown anchor '${alias.source}' referenced`);
    if (!extent) throw this.#problem(alias, `anchor '${alias.source}' value contains itself`);
    if (this.#isInKey && isCollection(node)) throw this.#problem(alias, 'invalid map key');

    this.#reach(depth + extent.height);
    this.#bytes += extent.bytes;
    this.aliasBytes += extent.bytes;
    if (this.aliasBytes > aliasBytesMax)
      throw new YamlProblem(
        `yaml: document contains excessive aliasing: aliases may add at most ${sizeText(aliasBytesMax, 'amount')}`,
      );

    // It keeps the alias' line, and may change without changing the anchor's node.
    return Object.create(node, { range: { value: alias.range } });
  }

  #pair(pair: Pair, seen: Set<string>, depth: number): void {
    // The library turns such a key into text, which takes quadratic time for keys in keys.
    if (this.#isInKey && isCollection(pair.key)) throw this.#problem(pair.key, 'invalid map key');

    const wasInKey = this.#isInKey;
    this.#isInKey = true;
    pair.key = this.#node(pair.key, depth);
    this.#isInKey = wasInKey;
    if (isScalar(pair.key)) this.#name(pair.key, seen);
    pair.value = this.value(pair.value, depth);
  }

  #name(key: Scalar, seen: Set<string>): void {
    const isPlain = key.type === 'PLAIN';
    if (isPlain && key.source === '<<') return;

    // The library takes words such as e1 for numbers.
    const isWord = typeof key.value === 'number' && !Number.isFinite(key.value);
    const name = (this.#keepsUnquoted || isWord) && isPlain && key.source ? key.source : String(key.value ?? 'null');
    key.value = name;
    if (seen.has(name) && this.duplicates.length < duplicatesMax)
      this.duplicates.push(`line ${this.#lineOf(key)}: key ${JSON.stringify(name)} already set in map`);
    seen.add(name);
  }

  #convert(node: Scalar): void {
    const { value, source = '' } = node;
    if (typeof value === 'symbol') node.value = source;
    else if (typeof value === 'number' && !Number.isFinite(value)) {
      // Stays a string: a value too large for a number, such as the short hash 12e4567, or a lone dot, which the library parses as a
      // number.
      if (/\d/.test(source) || !/[a-z]/i.test(source)) node.value = source;
      else throw this.#problem(node, `${source} cannot be represented in JSON`);
    } else if (this.#keepsUnquoted && (typeof value === 'number' || typeof value === 'boolean'))
      node.value = new Unquoted(value, source);
    else if (Number.isInteger(value) && !Number.isSafeInteger(value)) node.value = exactInteger(source) ?? value;
  }

  #lineOf = (node: Node): number => this.#lines.linePos(node.range?.[0] ?? 0).line;
  #problem = (node: Node, why: string): YamlProblem => new YamlProblem(`yaml: line ${this.#lineOf(node)}: ${why}`);
}

/** Undefined for a number with an exponent or a decimal point. */
function exactInteger(source: string): number | bigint | undefined {
  const [, sign, size] = /^([-+]?)(0x[0-9a-f]+|0o?[0-7]+|0b[01]+|\d+)$/i.exec(source.replaceAll('_', '')) ?? [];
  if (size === undefined) return undefined;
  // In YAML 1.1 a leading zero alone marks an octal number.
  const value = BigInt(size.replace(/^0(?=[0-7]+$)/, '0o'));
  return jsonInteger(sign === '-' ? -value : value);
}
