/** Keeps the values of variables out of the pod template, which the role `view` can read. */
import type { Container, Secret } from '../../machinery/kinds/types.ts';
import { isText, type Value } from '../value.ts';
import { objectNameOf, type Scope } from './scope.ts';

type EnvVar = NonNullable<Container['env']>[number];

export const isSecret = (scope: Scope, value: Value): boolean =>
  !scope.hasPlainValues && isText(value) && value.hasVariable === true;

export const secretValuesOf = (scope: Scope): SecretValues => new SecretValues(`${objectNameOf(scope)}.env`);

/** Collects the Secret of one container. */
export class SecretValues {
  /** The variables that hold words of its command and health check. */
  readonly words: EnvVar[] = [];
  readonly #name: string;
  readonly #data = new Map<string, string>();

  constructor(name: string) {
    this.#name = name;
  }

  set(key: string, value: string): void {
    this.#data.set(key, Buffer.from(value).toString('base64'));
  }

  variable(name: string, value: string): EnvVar {
    // Not every variable name is a valid key.
    const key = /^[a-z]\w{0,252}$/i.test(name) ? name : `variable.${this.#data.size}`;
    this.set(key, value);
    // The empty value replaces a plain one that kubectl has come to own, as by `rollout undo`.
    return { name, value: '', valueFrom: { secretKeyRef: { name: this.#name, key } } };
  }

  /** Returns the name of a new variable with this value. */
  word(value: string): string {
    const name = `KONTIKI_ARG_${this.words.length}`;
    this.words.push(this.variable(name, value));
    return name;
  }

  /** Undefined if there are no values. */
  secret(): Secret | undefined {
    if (this.#data.size === 0) return undefined;
    return { apiVersion: 'v1', kind: 'Secret', metadata: { name: this.#name }, data: Object.fromEntries(this.#data) };
  }
}
