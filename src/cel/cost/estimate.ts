/**
 * Estimates an expression's worst-case cost from the schema's bounds for lists, maps and strings. Kubernetes rejects CRD rules by
 * this estimate, so it matches cel-go's, even where that is too low.
 */
import { countSteps } from '../../lib/step-limit.ts';
import { accumulatorName, type CallNode, type CelNode, type ComprehensionNode, operatorNames, type SelectNode } from '../ast.ts';
import { fieldNameFor } from '../escaping.ts';
import { FieldPath } from '../field-path.ts';
import { optionalHolder } from '../macros.ts';
import type { CelType } from '../types.ts';
import { sizeOf } from '../values.ts';
import { add, either, exactly, multiply, none, type Range, unbounded, unknown, upTo } from './estimate-arithmetic.ts';
import { type CallEstimate, estimateCall, type Sized } from './estimate-calls.ts';
import { costs } from './runtime-cost.ts';

/** What is known about the elements of a list or map that the expression creates. */
interface EntrySizes {
  list: boolean;
  key: Range;
  value: Range;
}

interface Local {
  path: FieldPath;
  size?: Range;
  entries?: EntrySizes;
  /** The cost of each use, if the value is computed again there. */
  cost?: Range;
}

/** The highest cost of one evaluation; 2^64 without bounds. The bounds are in `self`. */
export function estimateCost(root: CelNode, self: CelType): number {
  return new Estimator(self).cost(root).most;
}

const scalars = new Set(['bool', 'double', 'duration', 'int', 'timestamp', 'uint']);
const isScalar = (type: CelType): boolean => scalars.has(type.kind) || (type.kind === 'optional' && isScalar(type.value));

class Estimator {
  readonly #self: CelType;
  /** Values that the expression creates have no path. */
  readonly #paths = new Map<CelNode, FieldPath>();
  readonly #computed = new Map<CelNode, Range>();
  readonly #entries = new Map<CelNode, EntrySizes>();
  readonly #locals: [string, Local][] = [];

  constructor(self: CelType) {
    this.#self = self;
  }

  cost(node: CelNode): Range {
    countSteps(100);
    switch (node.kind) {
      case 'literal':
        return none;
      case 'ident':
        return this.#ident(node, node.name);
      case 'select':
        return this.#select(node);
      case 'call':
        return this.#call(node);
      case 'list':
      case 'map':
        return this.#container(node);
      case 'struct':
        return add(exactly(costs.struct), ...node.fields.map(({ value }) => this.cost(value)));
      case 'comprehension':
        return node.accumulator === accumulatorName ? this.#comprehension(node) : this.#bind(node);
    }
  }

  #local(name: string): Local | undefined {
    return this.#locals.findLast(([known]) => known === name)?.[1];
  }

  #ident(node: CelNode, name: string): Range {
    const local = this.#local(name);
    this.#paths.set(node, local?.path ?? FieldPath.empty.append(name));
    return local?.cost ?? exactly(costs.ident);
  }

  #select(node: SelectNode): Range {
    const operand = this.cost(node.operand);
    if (node.testOnly) return operand;
    this.#paths.set(node, this.#path(node.operand).append(node.field));
    const kind = node.operand.type?.kind;
    const counts = kind === 'map' || kind === 'object' || kind === 'parameter';
    return counts ? add(operand, exactly(costs.select)) : operand;
  }

  #path(node: CelNode): FieldPath {
    return this.#paths.get(node) ?? FieldPath.empty;
  }

  /**
   * The schema's bound for a path. Like cel-go with Kubernetes' sizes, this takes the first step for `self`. So the elements of a list
   * created by the expression count as large as `self`, which is 0 for an object.
   */
  #bound(steps: readonly string[]): Range | undefined {
    if (steps.length === 0) return undefined;
    let type: CelType | undefined = this.#self;
    for (const step of steps.slice(1)) {
      if (step === '@items' || step === '@values') {
        type = type.kind === 'list' ? type.element : type.kind === 'map' ? type.value : undefined;
      } else if (step === '@keys') {
        type = type.kind === 'map' ? type.key : undefined;
      } else if (type.kind === 'map' && type.value.isBoundedAsField) {
        type = type.value;
      } else {
        const name: string | undefined = type.kind === 'object' ? fieldNameFor(type, step) : undefined;
        type = name === undefined || type.kind !== 'object' ? undefined : type.fields[name];
      }
      if (!type) return undefined;
    }
    return type.maxSize === undefined ? undefined : upTo(type.maxSize);
  }

  #sizeIfKnown(node: CelNode): Range | undefined {
    const computed = this.#computed.get(node);
    if (computed) return computed;
    if (node.kind === 'literal') return exactly(sizeOf(node.value));
    if (node.kind === 'list') return exactly(node.elements.length);
    if (node.kind === 'map') return exactly(node.entries.length);
    const bound = this.#bound(this.#path(node).steps);
    if (bound) {
      // The size stays cached even if the path changes.
      this.#computed.set(node, bound);
      return bound;
    }
    if (node.type && isScalar(node.type)) return exactly(1);
    return node.kind === 'ident' ? this.#local(node.name)?.size : undefined;
  }

  #size(node: CelNode): Range {
    return this.#sizeIfKnown(node) ?? unknown;
  }

  #entrySizes(node: CelNode): EntrySizes | undefined {
    return this.#entries.get(node) ?? (node.kind === 'ident' ? this.#local(node.name)?.entries : undefined);
  }

  #sized(node: CelNode): Sized {
    const { steps } = this.#path(node);
    const elements = steps.length > 0 ? this.#bound([...steps, '@items']) : undefined;
    return { node, type: node.type as CelType, size: this.#size(node), elements: elements ?? unknown };
  }

  #call(node: CallNode): Range {
    const { name, target, args } = node;
    if (name === 'dyn') {
      const [argument] = args as [CelNode];
      const cost = add(exactly(1), this.cost(argument));
      this.#copySizes(node, argument);
      return cost;
    }
    // Arguments come first, and their sizes are read at once, because paths can change.
    const estimated = [...args, ...(target ? [target] : [])].map((part) => ({ cost: this.cost(part), sized: this.#sized(part) }));
    const partCosts = estimated.map(({ cost }) => cost);
    if (name === operatorNames['&&'] || name === operatorNames['||']) {
      const [left = none] = partCosts;
      return { least: left.least, most: add(...partCosts).most };
    }
    if (name === operatorNames['?:']) return this.#conditional(node, partCosts as [Range, Range, Range]);
    const sized = estimated.map((part) => part.sized);
    if (target) sized.unshift(sized.pop() as Sized);
    const estimates = (node.overloads ?? []).map((id) => estimateCall(name, id, sized));
    const cost = estimates.map((estimate) => estimate.cost).reduce(either, { least: unbounded, most: 0 });
    this.#result(node, estimates, args);
    return add(cost, ...partCosts);
  }

  #result(node: CallNode, estimates: readonly CallEstimate[], [first, second]: readonly CelNode[]): void {
    const sizes = estimates.flatMap(({ size }) => (size ? [size] : []));
    if (sizes.length > 0) this.#computed.set(node, sizes.reduce(either));
    if (!first) return;
    if (node.name === operatorNames['[]']) {
      this.#paths.set(node, this.#path(first).append(first.type?.kind === 'list' ? '@items' : '@values'));
      const size = this.#entrySizes(first)?.value;
      if (size) this.#computed.set(node, size);
    }
    if (node.name === operatorNames['+'] && second) this.#joinEntries(node, first, second);
  }

  #joinEntries(node: CelNode, a: CelNode, b: CelNode): void {
    const [left, right] = [this.#entrySizes(a), this.#entrySizes(b)];
    if (!left || !right) return;
    this.#entries.set(node, { list: left.list, key: either(left.key, right.key), value: either(left.value, right.value) });
  }

  #conditional(node: CallNode, [condition, yes, no]: [Range, Range, Range]): Range {
    const [, left, right] = node.args as [CelNode, CelNode, CelNode];
    this.#computed.set(node, either(this.#size(left), this.#size(right)));
    this.#joinEntries(node, left, right);
    return add(condition, either(yes, no));
  }

  #container(node: Extract<CelNode, { kind: 'list' | 'map' }>): Range {
    const list = node.kind === 'list';
    const keys = list ? [] : node.entries.map(({ key }) => key);
    const members = list ? node.elements : node.entries.map(({ value }) => value);
    const inside: Range[] = [];
    const sizes = { key: [] as Range[], value: [] as Range[] };
    for (const [index, member] of members.entries()) {
      const key = keys[index];
      if (key) inside.push(this.cost(key));
      inside.push(this.cost(member));
      if (key) sizes.key.push(this.#size(key));
      sizes.value.push(this.#size(member));
    }
    const all = (ranges: Range[]) => (ranges.length === 0 ? none : ranges.reduce(either));
    this.#entries.set(node, { list, key: list ? exactly(1) : all(sizes.key), value: all(sizes.value) });
    return inside.reduce((sum, cost) => add(sum, cost), exactly(list ? costs.list : costs.map));
  }

  #copySizes(to: CelNode, from: CelNode): void {
    const size = this.#sizeIfKnown(from);
    if (size) this.#computed.set(to, size);
    const entries = this.#entrySizes(from);
    if (entries) this.#entries.set(to, entries);
  }

  #variable(node: CelNode): Local {
    return { path: this.#path(node), size: this.#sizeIfKnown(node), entries: this.#entrySizes(node) };
  }

  #bind(node: ComprehensionNode): Range {
    const initial = this.cost(node.initial);
    // cel-go repeats the optional, while our macro keeps it in a variable.
    const held = node.accumulator === optionalHolder;
    this.#locals.push([node.accumulator, { ...this.#variable(node.initial), ...(held && { cost: initial }) }]);
    const result = this.cost(node.result);
    this.#copySizes(node, node.result);
    this.#locals.pop();
    return held ? result : add(this.cost(node.range), initial, result);
  }

  #comprehension(node: ComprehensionNode): Range {
    const { range, initial, variable, variable2, condition, step, result } = node;
    const before = add(this.cost(range), this.cost(initial));
    this.#locals.push([node.accumulator, this.#variable(initial)]);
    const names = variable2 === undefined ? [variable] : [variable, variable2];
    const iterated = this.#iterated(range, names.length === 2);
    this.#locals.push(...iterated.map((local, index): [string, Local] => [names[index] as string, local]));
    const each = add(this.cost(condition), this.cost(step));
    this.#locals.length -= names.length;
    const after = this.cost(result);
    this.#locals.pop();
    const count = this.#size(range);
    if (initial.kind === 'literal') this.#computed.set(node, this.#size(initial));
    else if (initial.kind === 'list' || initial.kind === 'map') {
      this.#computed.set(node, count);
      const entries = this.#entrySizes(step);
      if (entries) this.#entries.set(node, entries);
    }
    return add(before, after, multiply(count, each));
  }

  #iterated(range: CelNode, two: boolean): Local[] {
    const entries = this.#entrySizes(range);
    const list = entries?.list ?? range.type?.kind === 'list';
    const path = this.#path(range);
    const keys = (): Local => ({ path: path.append(list ? '@indices' : '@keys'), size: entries?.key });
    const values = (): Local => ({ path: path.append(list ? '@items' : '@values'), size: entries?.value });
    if (two) return [keys(), values()];
    return list ? [values()] : [keys()];
  }
}
