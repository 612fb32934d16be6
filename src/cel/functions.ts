import { type CelType, celTypes, listOf, mapOf, optionalOf, typeOf } from './types.ts';
import type { CelValue } from './values.ts';

export interface Overload {
  id: string;
  name: string;
  /** Called as `target.name(args)`; the target is the first of `args`. */
  member: boolean;
  args: readonly CelType[];
  result: CelType;
  /** Throws CelError. The arguments have the declared types. */
  call: OverloadCall;
}

/** The evaluator has checked that the arguments have the declared types, hence `never` for their type. */
export type OverloadCall = (...args: never[]) => CelValue;

export class FunctionTable {
  readonly #byName: ReadonlyMap<string, Overload[]>;
  readonly #byId: ReadonlyMap<string, Overload>;

  constructor(...libraries: (readonly Overload[])[]) {
    const all = libraries.flat();
    this.#byName = Map.groupBy(all, ({ name }) => name);
    this.#byId = new Map(all.map((overload) => [overload.id, overload]));
  }

  named(name: string): readonly Overload[] | undefined {
    return this.#byName.get(name);
  }

  withId(id: string): Overload {
    return this.#byId.get(id) as Overload;
  }

  with(more: readonly Overload[]): FunctionTable {
    return more.length === 0 ? this : new FunctionTable([...this.#byName.values()].flat(), more);
  }
}

const opaqueNames: Record<string, CelType> = {
  IP: celTypes.ip,
  CIDR: celTypes.cidr,
  URL: celTypes.url,
  Quantity: celTypes.quantity,
  Semver: celTypes.semver,
  Format: celTypes.format,
  Authorizer: celTypes.authorizer,
  PathCheck: celTypes.pathCheck,
  GroupCheck: celTypes.groupCheck,
  ResourceCheck: celTypes.resourceCheck,
  Decision: celTypes.decision,
};

const plainNames = ['int', 'uint', 'double', 'bool', 'string', 'bytes', 'null', 'duration', 'timestamp', 'dyn'] as const;

/** Parses types such as `map(string, list(T))`; a single upper-case letter is a parameter. */
class TypeReader {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  list(): CelType[] {
    const types: CelType[] = [];
    while (this.#at < this.#text.length && this.#text[this.#at] !== ')') {
      types.push(this.type());
      const separator = /[,\s]*/y;
      separator.lastIndex = this.#at;
      this.#at += separator.exec(this.#text)?.[0].length ?? 0;
    }
    return types;
  }

  type(): CelType {
    const word = /[A-Za-z]+/y;
    word.lastIndex = this.#at;
    const name = word.exec(this.#text)?.[0] ?? '';
    this.#at += name.length;
    let parts: CelType[] = [];
    if (this.#text[this.#at] === '(') {
      this.#at++;
      parts = this.list();
      this.#at++;
    }
    const [first = celTypes.dyn, second = celTypes.dyn] = parts;
    if (name === 'list') return listOf(first);
    if (name === 'map') return mapOf(first, second);
    if (name === 'optional') return optionalOf(first);
    if (name === 'type') return typeOf(parts[0]);
    const plain = plainNames.find((candidate) => candidate === name);
    if (plain) return celTypes[plain];
    return opaqueNames[name] ?? { kind: 'parameter', name };
  }
}

/**
 * Creates an overload from its signature: `size(list(T)): int`, or `string.charAt(int): string` for a method. `id` is the key for its cost.
 */
export function overload(id: string, signature: string, call: OverloadCall): Overload {
  const colon = signature.lastIndexOf('): ');
  const head = signature.slice(0, colon);
  const result = new TypeReader(signature.slice(colon + 3)).type();
  const member = /^((?:[^().]|\((?:[^()]|\([^()]*\))*\))+)\.([@A-Za-z]+)\((.*)$/.exec(head);
  // A dot can be part of a function's name, as in `optional.of(T)`; the target of a method is a type.
  if (member && isType(member[1] as string)) {
    const args = [new TypeReader(member[1] as string).type(), ...new TypeReader(member[3] as string).list()];
    return { id, name: member[2] as string, member: true, args, result, call };
  }
  const open = head.indexOf('(');
  return { id, name: head.slice(0, open), member: false, args: new TypeReader(head.slice(open + 1)).list(), result, call };
}

function isType(text: string): boolean {
  const name = /^[A-Za-z]+/.exec(text)?.[0] ?? '';
  if (text.includes('(') || /^[A-Z]$/.test(name)) return true;
  return Object.hasOwn(opaqueNames, name) || plainNames.some((candidate) => candidate === name);
}
