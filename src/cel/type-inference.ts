/**
 * Checks whether a value of one type can be used where another is declared, and infers type parameters. dyn matches everything; its actual
 * type is checked at run time.
 */
import { countSteps } from '../lib/step-limit.ts';
import { type CelType, celTypes, isDyn, mapOf, optionalOf, sameType, typeOf } from './types.ts';

export type Substitutions = Map<string, CelType>;

/** The parts of a type that may contain parameters. */
function partsOf(type: CelType): CelType[] {
  // A type may share its parts, and so double in size with each level of an expression.
  countSteps(8);
  if (type.kind === 'list') return [type.element];
  if (type.kind === 'map') return [type.key, type.value];
  if (type.kind === 'optional') return [type.value];
  if (type.kind === 'type') return type.of ? [type.of] : [];
  return [];
}

/** The same type if no part changes. */
export function mapParts(type: CelType, change: (part: CelType) => CelType): CelType {
  const parts = partsOf(type);
  const changed = parts.map(change);
  if (changed.every((part, index) => part === parts[index])) return type;
  const [first, second] = changed as [CelType, CelType];
  if (type.kind === 'list') return { ...type, element: first };
  if (type.kind === 'map') return mapOf(first, second, type.maxSize);
  if (type.kind === 'optional') return optionalOf(first);
  return typeOf(first);
}

/** Replaces parameters in the type; with `toDyn`, unknown ones become dyn. */
export function substitute(substitutions: Substitutions, type: CelType, toDyn: boolean): CelType {
  if (type.kind === 'parameter') {
    countSteps(4);
    const known = substitutions.get(type.name);
    if (known) return substitute(substitutions, known, toDyn);
    return toDyn ? celTypes.dyn : type;
  }
  return mapParts(type, (part) => substitute(substitutions, part, toDyn));
}

/** The occurs check: no type may contain itself. */
function free(substitutions: Substitutions, name: string, within: CelType): boolean {
  if (within.kind === 'parameter') {
    countSteps(4);
    if (within.name === name) return false;
    const known = substitutions.get(within.name);
    return known === undefined || free(substitutions, name, known);
  }
  return partsOf(within).every((part) => free(substitutions, name, part));
}

function lessSpecific(a: CelType, b: CelType): boolean {
  if (isDyn(a) || a.kind === 'parameter') return true;
  if (isDyn(b) || b.kind === 'parameter' || a.kind !== b.kind) return false;
  const others = partsOf(b);
  return partsOf(a).every((part, index) => lessSpecific(part, others[index] as CelType));
}

export const mostGeneral = (a: CelType, b: CelType) => (lessSpecific(a, b) ? a : b);

const nullable = (type: CelType) => ['object', 'opaque', 'duration', 'timestamp', 'null', 'optional'].includes(type.kind);

/** A tentative inference, undone when the types do not match. */
class Attempt {
  readonly substitutions: Substitutions;
  readonly #replaced: [name: string, before: CelType | undefined][] = [];

  constructor(substitutions: Substitutions) {
    this.substitutions = substitutions;
  }

  undo(): void {
    for (const [name, before] of this.#replaced.toReversed()) {
      if (before) this.substitutions.set(name, before);
      else this.substitutions.delete(name);
    }
  }

  #set(name: string, type: CelType): void {
    this.#replaced.push([name, this.substitutions.get(name)]);
    this.substitutions.set(name, type);
  }

  fits(from: CelType, to: CelType): boolean {
    countSteps(10);
    if (to.kind === 'parameter') {
      const known = this.substitutions.get(to.name);
      if (known) return this.#fitsKnown(from, to.name, known);
      if (from.kind !== 'parameter') return this.#bind(to.name, from);
    }
    if (from.kind === 'parameter') {
      if (to.kind === 'parameter' && to.name === from.name) return true;
      const known = this.substitutions.get(from.name);
      if (known) return this.#fitsKnown(to, from.name, known);
      return this.#bind(from.name, to);
    }
    if (isDyn(from) || isDyn(to)) return true;
    if (from.kind === 'null') return nullable(to);
    if (to.kind === 'null') return nullable(from);
    if (from.kind !== to.kind) return false;
    if ('name' in from && from.name !== (to as typeof from).name) return false;
    if (from.kind === 'type') return true;
    const others = partsOf(to);
    return partsOf(from).every((part, index) => this.fits(part, others[index] as CelType));
  }

  #fitsKnown(type: CelType, name: string, known: CelType): boolean {
    if (sameType(type, known) || (type.kind === 'parameter' && type.name === name)) return true;
    if (!this.fits(type, known)) return false;
    const general = mostGeneral(type, known);
    if (free(this.substitutions, name, general)) this.#set(name, general);
    return true;
  }

  #bind(name: string, type: CelType): boolean {
    if (!free(this.substitutions, name, type)) return false;
    this.#set(name, type);
    return true;
  }
}

/** Adds the substitutions with which every type matches. If there are none, it returns false and changes nothing. */
export function assign(substitutions: Substitutions, from: readonly CelType[], to: readonly CelType[]): boolean {
  if (from.length !== to.length) return false;
  const attempt = new Attempt(substitutions);
  const fits = from.every((type, index) => attempt.fits(type, to[index] as CelType));
  if (!fits) attempt.undo();
  return fits;
}
