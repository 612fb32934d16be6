/**
 * Checks that a schema's rules (`x-kubernetes-validations`) compile, and estimates their highest cost. The cost of messages is not
 * estimated: it is charged to the object's budget when a rule fails.
 */

import { CelError, celCosts } from '../../cel/index.ts';
import { countSteps } from '../../lib/step-limit.ts';
import { itemSchema, type JsonSchema, memberSchema } from '../../machinery/custom/json-schema.ts';
import type { FieldError } from '../../machinery/values/status.ts';
import { invalidValue, notPermitted } from '../objects/field-errors.ts';
import { type CompiledRule, compileAt, typed } from './rules.ts';

const requestSizeMax = 3 * 1024 * 1024;

interface SchemaPosition {
  /** Maximum cardinality within one object; undefined when an enclosing list or map is unbounded. */
  count: number | undefined;
  /** The path of an enclosing list or map whose items cannot be matched with their old values. */
  uncorrelated: string | undefined;
}

/** The rest of the schema must be valid. */
export function ruleErrors(schema: JsonSchema, path: string): FieldError[] {
  const check = new RuleCheck(path);
  check.visit(schema, path, true, { count: 1, uncorrelated: undefined });
  return check.errors();
}

class RuleCheck {
  readonly #path: string;
  readonly #errors: FieldError[] = [];
  #total = 0;

  constructor(path: string) {
    this.#path = path;
  }

  errors(): FieldError[] {
    const most = celCosts.estimatedPerDefinition;
    if (this.#total <= most) return this.#errors;
    const what = 'x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema';
    return [...this.#errors, notPermitted(this.#path, costMessage(what, this.#total, most))];
  }

  visit(schema: JsonSchema, path: string, isResource: boolean, position: SchemaPosition): void {
    countSteps(50);
    for (const [index, rule] of compileAt(schema, isResource).entries()) {
      this.#rule(rule, `${path}.x-kubernetes-validations[${index}]`, position);
    }
    for (const [index, one] of (schema.allOf ?? []).entries()) {
      // Kubernetes does not count the cost of rules inside allOf and the like.
      this.visit(typed(one, schema), `${path}.allOf[${index}]`, false, { ...position, count: 0 });
    }
    for (const [name, property] of Object.entries(schema.properties ?? {})) {
      this.#inner(property, `${path}.properties[${name}]`, position);
    }
    const member = memberSchema(schema);
    const item = itemSchema(schema);
    if (!member && !item) return;
    const bound = item ? schema.maxItems : schema.maxProperties;
    const count = position.count === undefined || bound === undefined ? undefined : position.count * Math.max(0, Number(bound));
    if (member) this.#inner(member, `${path}.additionalProperties`, { count, uncorrelated: position.uncorrelated });
    const comparable = schema['x-kubernetes-list-type'] === 'map';
    const uncorrelated = comparable ? position.uncorrelated : (position.uncorrelated ?? path);
    if (item) this.#inner(item, `${path}.items`, { count, uncorrelated });
  }

  #inner(schema: JsonSchema, path: string, position: SchemaPosition): void {
    this.visit(schema, path, schema['x-kubernetes-embedded-resource'] === true, position);
  }

  #rule({ rule, self, program, message, usesOldSelf }: CompiledRule, path: string, position: SchemaPosition): void {
    const errors = this.#errors;
    if (program instanceof CelError) {
      const why =
        program.code === 'ResultType' ? 'cel expression must evaluate to a bool' : `compilation failed: ${program.message}`;
      errors.push(invalidValue(`${path}.rule`, rule, why));
      return;
    }
    // Without a bound, assume as many values as fit into a request.
    const count = position.count ?? Math.floor(requestSizeMax / (self.least + 1));
    this.#cost('rule', program.estimateCost(self.type) * count, `${path}.rule`);
    if (message instanceof CelError) {
      const why =
        message.code === 'ResultType'
          ? 'messageExpression must evaluate to a string'
          : `messageExpression compilation failed: ${message.message}`;
      errors.push(invalidValue(`${path}.messageExpression`, rule, why));
    } else if (message && position.count !== 0) {
      this.#cost('messageExpression', message.estimateCost(self.type), `${path}.messageExpression`);
    }
    if (usesOldSelf && position.uncorrelated !== undefined) {
      const why = `oldSelf cannot be used on the uncorrelatable portion of the schema within ${position.uncorrelated}`;
      errors.push(invalidValue(`${path}.rule`, rule.rule, why));
    } else if (!usesOldSelf && rule.optionalOldSelf !== undefined) {
      const why = 'may not be set if oldSelf is not used in rule';
      errors.push(invalidValue(`${path}.optionalOldSelf`, rule.optionalOldSelf, why));
    }
  }

  #cost(what: string, cost: number, path: string): void {
    this.#total += cost;
    const most = celCosts.estimatedPerRule;
    if (cost > most) this.#errors.push(notPermitted(path, costMessage(`estimated ${what} cost`, cost, most)));
  }
}

function costMessage(what: string, cost: number, most: number): string {
  const times = cost / most;
  const factor = times > 100 ? 'more than 100x' : times < 1.5 ? `${times.toFixed(6)}x` : `${times.toFixed(1)}x`;
  return `${what} exceeds budget by factor of ${factor} (try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared)`;
}
