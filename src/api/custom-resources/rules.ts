/**
 * Compiles a schema's rules (`x-kubernetes-validations`) once for each version of a kind, and evaluates them. `self` is the value where the
 * rule stands, `oldSelf` the value before the update. Unchanged values are not reported again, except by transition rules.
 */

import {
  CelBudget,
  CelEnvironment,
  CelError,
  CelOptional,
  type CelProgram,
  type CelType,
  celCosts,
  celTypes,
  type Described,
  describeSchema,
  fromJson,
  NoSuchOverload,
  optionalOf,
} from '../../cel/index.ts';
import { type Pausing, runAtOnce } from '../../lib/async/pausing.ts';
import { isObject, type JsonObject } from '../../lib/collections/json.ts';
import { countSteps, stepsLeft, withStepLimit } from '../../lib/step-limit.ts';
import { itemSchema, type JsonSchema, memberSchema, type ValidationRule } from '../../machinery/custom/json-schema.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { FieldError } from '../../machinery/values/status.ts';
import { errorsMax, firstErrors } from './error-lists.ts';
import { unchangedDetector } from './unchanged.ts';

/** Call it only when the object matches its schema's types and sizes. */
export type RuleCheck = (object: KubeObject, previous?: KubeObject) => Pausing<FieldError[]>;
type ValueCheck = (value: unknown, previous?: unknown) => FieldError[];

const messageLengthMax = 5 * 1024;
/** Bounds the work for one object that the cost units miss. It leaves room for the whole budget of ordinary rules. */
const stepsMax = 100_000_000;
/** The rules for one object pause after about this many steps. */
const stepsPerPause = 500_000;
const outOfBudget = 'validation failed due to running out of cost budget, no further validation rules will be run';

export interface CompiledRule {
  rule: ValidationRule;
  self: Described;
  /** The program, or why it does not compile. */
  program: CelProgram | CelError;
  message: CelProgram | CelError | undefined;
  usesOldSelf: boolean;
}

/** Compiles the rules of one schema node. Compile errors are in the results. */
export function compileAt(schema: JsonSchema, isResource: boolean): CompiledRule[] {
  const rules = schema['x-kubernetes-validations'] ?? [];
  if (rules.length === 0) return [];
  const self = describeSchema(schema, { resource: isResource });
  return rules.map((rule) => {
    const oldSelf = rule.optionalOldSelf ? optionalOf(self.type) : self.type;
    const environment = new CelEnvironment({ variables: { self: self.type, oldSelf } });
    const program = compiledOrError(() => environment.compile(rule.rule.trim(), { result: celTypes.bool }));
    const text = rule.messageExpression;
    return {
      rule,
      self,
      program,
      message: text ? compiledOrError(() => environment.compile(text, { result: celTypes.string })) : undefined,
      usesOldSelf: !(program instanceof CelError) && program.uses.has('oldSelf'),
    };
  });
}

export function compiledOrError(compile: () => CelProgram): CelProgram | CelError {
  try {
    return compile();
  } catch (error) {
    if (error instanceof CelError) return error;
    throw error;
  }
}

/** A schema node, kept only if its subtree has rules. */
interface Node {
  schema: JsonSchema;
  type: CelType;
  rules: CompiledRule[];
  properties: Map<string, Node>;
  member: Node | undefined;
  item: Node | undefined;
  allOf: Node[];
}

function nodeOf(schema: JsonSchema, isResource: boolean): Node | undefined {
  countSteps(50);
  const inner = (part: JsonSchema | undefined) => part && nodeOf(part, part['x-kubernetes-embedded-resource'] === true);
  const properties = new Map<string, Node>();
  for (const [name, property] of Object.entries(schema.properties ?? {})) {
    const node = inner(property);
    if (node) properties.set(name, node);
  }
  const member = inner(memberSchema(schema));
  const item = inner(itemSchema(schema));
  const allOf = (schema.allOf ?? []).flatMap((one) => inner(typed(one, schema)) ?? []);
  const rules = compileAt(schema, isResource);
  const type = rules[0]?.self.type ?? celTypes.dyn;
  const hasRules = rules.length > 0 || properties.size > 0 || member || item || allOf.length > 0;
  return hasRules ? { schema, type, rules, properties, member, item, allOf } : undefined;
}

/** A schema inside allOf has no types: they come from the outer schema. */
export function typed(part: JsonSchema, outer: JsonSchema): JsonSchema {
  countSteps(200);
  const { properties, ...rest } = part;
  const inherited: JsonSchema = {
    ...outer,
    ...rest,
    allOf: part.allOf,
    'x-kubernetes-validations': part['x-kubernetes-validations'],
  };
  if (!properties) return { ...inherited, properties: bare(outer.properties) };
  const merged: Record<string, JsonSchema> = { ...bare(outer.properties) };
  for (const [name, property] of Object.entries(properties)) merged[name] = typed(property, outer.properties?.[name] ?? {});
  return { ...inherited, properties: merged };
}

/** The properties without the rules inside, which belong to the outer schema. */
function bare(properties: Record<string, JsonSchema> | undefined): Record<string, JsonSchema> | undefined {
  if (!properties) return undefined;
  return Object.fromEntries(Object.entries(properties).map(([name, property]) => [name, withoutRules(property)]));
}

function withoutRules(schema: JsonSchema): JsonSchema {
  countSteps(150);
  const { 'x-kubernetes-validations': _rules, allOf: _allOf, ...rest } = schema;
  const item = itemSchema(schema);
  const member = memberSchema(schema);
  return {
    ...rest,
    ...(schema.properties ? { properties: bare(schema.properties) } : {}),
    ...(item ? { items: withoutRules(item) } : {}),
    ...(member ? { additionalProperties: withoutRules(member) } : {}),
  };
}

/** Undefined when the schema has no rules. */
export function compileRules(schema: JsonSchema): RuleCheck | undefined {
  const root = nodeOf(schema, true);
  return root && ((object, previous) => new Run().check(object, previous, root));
}

/** Compiles the rules for one part of a schema. `isResource`: the values are whole objects. */
export function compileValueRules(schema: JsonSchema, isResource: boolean): ValueCheck {
  const root = nodeOf(schema, isResource);
  return (value, previous) => (root ? runAtOnce(new Run().check(value, previous, root)) : []);
}

/** A value that has rules. */
interface Position {
  value: unknown;
  previous: unknown;
  node: Node;
  path: string;
  unchanged: boolean;
}

/** Evaluates all rules on one object, with a shared budget. Once it is used up, the rest is skipped. */
class Run {
  readonly #budget = new CelBudget(celCosts.perObject);
  readonly #errors: FieldError[] = [];
  readonly #isUnchanged = unchangedDetector();
  readonly #positions: Position[] = [];
  #stepsLeft = stepsMax;
  #over = false;

  *check(object: unknown, previous: unknown, root: Node): Pausing<FieldError[]> {
    this.#limited(root, () => this.#visit(object, previous, root, '', false));
    let pauseAt = stepsMax - stepsPerPause;
    for (const position of this.#positions) {
      for (const rule of position.node.rules) {
        if (this.#over || this.#errors.length >= errorsMax) return firstErrors(this.#errors);
        if (this.#stepsLeft < pauseAt) {
          pauseAt = this.#stepsLeft - stepsPerPause;
          yield;
        }
        this.#limited(root, () => this.#apply(rule, position));
      }
    }
    return firstErrors(this.#errors);
  }

  /** A step limit cannot span a pause, so each piece of work gets the steps that are left. */
  #limited(root: Node, work: () => void): void {
    const counted = () => {
      const before = stepsLeft();
      countSteps(5);
      work();
      this.#stepsLeft -= before - stepsLeft();
    };
    withStepLimit(this.#stepsLeft, counted, () => {
      const detail = `${outOfBudget}: more than ${stepsMax} steps; make the object smaller or the rules simpler`;
      this.#errors.unshift({ type: 'Invalid', field: '<nil>', value: root.schema.type ?? '', detail });
      this.#over = true;
    });
  }

  /** Collects the positions. `same`: an enclosing value is unchanged. */
  #visit(value: unknown, previous: unknown, node: Node, path: string, same: boolean): void {
    if (value === null || value === undefined) return;
    const unchanged = same || (previous !== undefined && this.#isUnchanged(value, previous));
    countSteps(50);
    if (node.rules.length > 0) this.#positions.push({ value, previous, node, path, unchanged });
    for (const part of node.allOf) this.#visit(value, previous, part, path, unchanged);
    if (Array.isArray(value)) this.#visitItems(value, previous, node, path, unchanged);
    else if (isObject(value)) this.#visitMembers(value, previous, node, path, unchanged);
  }

  #visitItems(value: unknown[], previous: unknown, { schema, item }: Node, path: string, unchanged: boolean): void {
    if (!item) return;
    const keys = schema['x-kubernetes-list-type'] === 'map' ? schema['x-kubernetes-list-map-keys'] : undefined;
    const keyOf = (one: unknown) => JSON.stringify((keys ?? []).map((key) => (isObject(one) ? one[key] : undefined)));
    countSteps(value.length * (keys ? 50 + 10 * keys.length : 2));
    const before = new Map(keys && Array.isArray(previous) ? previous.map((one) => [keyOf(one), one]) : []);
    for (const [index, one] of value.entries()) {
      this.#visit(one, keys ? before.get(keyOf(one)) : undefined, item, `${path}[${index}]`, unchanged);
    }
  }

  #visitMembers(value: JsonObject, previous: unknown, node: Node, path: string, unchanged: boolean): void {
    if (node.properties.size === 0 && !node.member) return;
    for (const name of Object.keys(value)) {
      countSteps(20);
      const inner = node.properties.get(name) ?? (Object.hasOwn(node.schema.properties ?? {}, name) ? undefined : node.member);
      if (!inner) continue;
      const before = isObject(previous) && Object.hasOwn(previous, name) ? previous[name] : undefined;
      const at = node.member ? `${path}[${name}]` : path === '' ? name : `${path}.${name}`;
      this.#visit(value[name], before, inner, at, unchanged);
    }
  }

  #apply(compiled: CompiledRule, position: Position): void {
    const { rule, program, usesOldSelf } = compiled;
    const { value, previous, node, path, unchanged } = position;
    if (usesOldSelf && (previous === undefined || previous === null) && !rule.optionalOldSelf) return;
    // Unchanged values were accepted before.
    if (unchanged && !usesOldSelf) return;
    const shown = node.schema.type ?? '';
    const fail = (detail: string) => void this.#errors.push({ type: 'Invalid', field: path || '<nil>', value: shown, detail });
    if (program instanceof CelError) {
      fail(`rule compile error: ${program.message}`);
      return;
    }
    const old = rule.optionalOldSelf ? optional(previous, node.type) : previous;
    const variables = { self: value, ...(usesOldSelf ? { oldSelf: old } : {}) };
    try {
      if (program.evaluate(variables, this.#budget) === true) return;
    } catch (error) {
      fail(this.#failed(error, rule));
      return;
    }
    this.#errors.push(this.#violation(compiled, { self: value, oldSelf: old }, path, shown));
  }

  #failed(error: unknown, rule: ValidationRule): string {
    if (!(error instanceof CelError)) throw error;
    const text = rule.message ? `${rule.rule} (${rule.message})` : rule.rule;
    if (error.code === 'Budget' || error.code === 'CallCost') this.#over = true;
    if (error.code === 'Budget') return outOfBudget;
    if (error.code === 'CallCost') {
      return `'${error.message}': no further validation rules will be run due to call cost exceeds limit for rule: ${text}`;
    }
    if (!(error instanceof NoSuchOverload)) return `${error.message} evaluating rule: ${text}`;
    return `'${error.message}': call arguments did not match a supported operator, function or macro signature for rule: ${text}`;
  }

  #violation(compiled: CompiledRule, variables: Record<string, unknown>, path: string, shown: string): FieldError {
    const { rule } = compiled;
    const inside = rule.fieldPath?.trim() ?? '';
    const field = path === '' ? inside.replace(/^\./, '') || '<nil>' : `${path}${inside}`;
    const detail = this.#messageOf(compiled, variables) ?? (rule.message?.trim() || `failed rule: ${rule.rule.trim()}`);
    switch (rule.reason) {
      case 'FieldValueRequired':
        return { type: 'Required', field, detail };
      case 'FieldValueForbidden':
        return { type: 'Forbidden', field, detail };
      case 'FieldValueDuplicate':
        return { type: 'Duplicate', field, value: shown, detail: '' };
      default:
        return { type: 'Invalid', field, value: shown, detail };
    }
  }

  /** Undefined when there is no messageExpression or it returns no usable text; then the fixed message is used. */
  #messageOf({ message }: CompiledRule, variables: Record<string, unknown>): string | undefined {
    if (!message || message instanceof CelError) return undefined;
    try {
      const text = message.evaluate(variables, this.#budget);
      if (typeof text !== 'string') return undefined;
      const shown = text.trim();
      return shown === '' || shown.length > messageLengthMax || /[\r\n]/.test(shown) ? undefined : shown;
    } catch (error) {
      if (!(error instanceof CelError)) throw error;
      if (error.code === 'Budget') this.#over = true;
      return undefined;
    }
  }
}

function optional(previous: unknown, type: CelType): CelOptional {
  return previous === undefined || previous === null ? CelOptional.none : new CelOptional(fromJson(previous, type));
}
