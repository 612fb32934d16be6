/** Declares variables and functions, and compiles expressions. */
import { countSteps, withStepLimit } from '../lib/step-limit.ts';
import type { CelNode } from './ast.ts';
import { type CelBudget, celStepsMax, Meter, withinCelSteps } from './budget.ts';
import { check } from './checker.ts';
import { checkLiterals, childrenOf, constantsOf } from './constants.ts';
import { fromJson } from './convert.ts';
import { estimateCost } from './cost/estimate.ts';
import { CelError, evaluationError } from './errors.ts';
import { type Constants, Evaluation } from './evaluator.ts';
import { FunctionTable, type Overload, overload } from './functions.ts';
import { standardLibrary } from './library/index.ts';
import { parse } from './parser.ts';
import { Source } from './source.ts';
import { type CelType, celTypes, formatType, type ObjectType, sameType } from './types.ts';
import type { CelValue } from './values.ts';

const standard = new FunctionTable(standardLibrary);

export interface CelEnvironmentOptions {
  /** Types by name; a name may contain dots. */
  variables: Readonly<Record<string, CelType>>;
  /** Additional functions: signatures such as `greet(string): string` or `string.shout(): string`, with their implementations. */
  functions?: Readonly<Record<string, (...args: never[]) => CelValue>>;
  /** The types that `Name{field: value}` can create. */
  structs?: (name: string) => ObjectType | undefined;
}

export class CelEnvironment {
  readonly #variables: Readonly<Record<string, CelType>>;
  readonly #functions: FunctionTable;
  readonly #structs: (name: string) => ObjectType | undefined;

  constructor({ variables, functions = {}, structs = () => undefined }: CelEnvironmentOptions) {
    this.#variables = variables;
    const more: Overload[] = Object.entries(functions).map(([signature, call]) => overload(signature, signature, call));
    this.#functions = standard.with(more);
    this.#structs = structs;
  }

  /** Throws CelError `Compilation`, or `ResultType` when the result has none of the types in `result`. */
  compile(text: string, { result }: { result?: CelType | readonly CelType[] } = {}): CelProgram {
    const refuse = (why: string): never => {
      throw new CelError('Compilation', `expression is too complex: ${why}; simplify it`);
    };
    try {
      return withStepLimit(
        celStepsMax,
        () => this.#compile(text, result),
        () => refuse(`it takes more than ${celStepsMax} steps to compile`),
      );
    } catch (error) {
      if (error instanceof RangeError) refuse('its types nest too deeply');
      throw error;
    }
  }

  #compile(text: string, result: CelType | readonly CelType[] | undefined): CelProgram {
    const source = new Source(text);
    const root = parse(source);
    const type = check(source, root, { variables: this.#variables, functions: this.#functions, structs: this.#structs });
    source.throwIssues();
    checkLiterals(source, root);
    source.throwIssues();
    const wanted = result === undefined ? [] : [result].flat();
    if (wanted.length > 0 && !wanted.some((one) => one.kind === 'dyn' || sameType(one, type))) {
      const names = wanted.map((one) => (one.kind === 'null' ? 'null_type' : formatType(one)));
      throw new CelError(
        'ResultType',
        names.length === 1 ? `must evaluate to ${names[0]}` : `must evaluate to one of [${names.join(' ')}]`,
      );
    }
    return new CelProgram(text, root, type, this.#functions, this.#variables);
  }
}

export class CelProgram {
  readonly source: string;
  readonly type: CelType;
  /** The declared variables that the expression uses. */
  readonly uses: ReadonlySet<string>;
  readonly #root: CelNode;
  readonly #functions: FunctionTable;
  readonly #variables: Readonly<Record<string, CelType>>;
  readonly #constants: Constants;

  constructor(
    source: string,
    root: CelNode,
    type: CelType,
    functions: FunctionTable,
    variables: Readonly<Record<string, CelType>>,
  ) {
    this.source = source;
    this.#root = root;
    this.type = type;
    this.#functions = functions;
    this.#variables = variables;
    this.#constants = constantsOf(root, functions);
    this.uses = variablesIn(root, variables);
  }

  /** The highest cost of one evaluation, given the bounds in the type of `self`; 2^64 without bounds. */
  estimateCost(self: CelType): number {
    return estimateCost(this.#root, self);
  }

  /**
   * Evaluates with these variables: JSON of the declared types, or CEL values. A function is called only when its variable is used. Throws
   * CelError: `Evaluation`, `CallCost` or `Budget`.
   */
  evaluate(variables: Readonly<Record<string, unknown>>, budget: CelBudget): CelValue {
    const converted = new Map<string, CelValue>();
    const variable = (name: string): CelValue | undefined => {
      const known = converted.get(name);
      if (known !== undefined || !Object.hasOwn(variables, name)) return known;
      const given = variables[name];
      const json = typeof given === 'function' ? (given as () => unknown)() : given;
      if (json === undefined) return undefined;
      const value = fromJson(json, this.#variables[name] ?? celTypes.dyn);
      converted.set(name, value);
      return value;
    };
    try {
      countSteps(100);
      return withinCelSteps(() =>
        new Evaluation(this.#functions, this.#constants, variable, new Meter(budget)).value(this.#root),
      );
    } catch (error) {
      // The values are nested too deeply for a recursive comparison or conversion.
      if (error instanceof RangeError) throw evaluationError('value nests too deeply');
      throw error;
    }
  }
}

function variablesIn(root: CelNode, variables: Readonly<Record<string, CelType>>): Set<string> {
  const found = new Set<string>();
  const visit = (node: CelNode): void => {
    if (node.kind === 'ident' && Object.hasOwn(variables, node.name)) found.add(node.name);
    for (const child of childrenOf(node)) visit(child);
  };
  visit(root);
  return found;
}
