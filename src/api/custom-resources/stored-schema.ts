/**
 * The schema of one version of a CRD. Schemas are most of a CRD's bytes, and most kinds are rarely used. So a schema is parsed from
 * the stored record on first use, and released when unused.
 */
import type { CustomResourceDefinition } from '../../machinery/custom/definition.ts';
import { anyObject, type JsonSchema, parts } from '../../machinery/custom/json-schema.ts';
import type { StructShape } from '../../machinery/patches/apply/shapes.ts';
import { customShape } from '../custom-schemas/shapes.ts';
import { compileRules, type RuleCheck } from './rules.ts';

interface Parsed {
  structure: JsonSchema;
  shape: StructShape;
  compiled?: { rules: RuleCheck | undefined };
}

/** Callers must not keep what its getters return. */
export class StoredSchema {
  /** Changes whenever the schema does. */
  readonly digest: string;
  readonly #load: () => CustomResourceDefinition;
  readonly #version: string;
  readonly #compile: typeof compileRules;
  #parsed: Parsed | undefined;
  #isUsed = false;

  /** `load` parses a new copy of the CRD. */
  constructor(load: () => CustomResourceDefinition, version: string, digest: string, compile = compileRules) {
    this.#compile = compile;
    this.#load = load;
    this.#version = version;
    this.digest = digest;
  }

  /** With its descriptions. Each call parses it. */
  whole(): JsonSchema {
    const version = this.#load().spec.versions.find(({ name }) => name === this.#version);
    return version?.schema?.openAPIV3Schema ?? { ...anyObject };
  }

  /** Without its descriptions. */
  get structure(): JsonSchema {
    return this.#use().structure;
  }

  get shape(): StructShape {
    return this.#use().shape;
  }

  /** Compiled only for writes. */
  get rules(): RuleCheck | undefined {
    const parsed = this.#use();
    parsed.compiled ??= { rules: this.#compile(parsed.structure) };
    return parsed.compiled.rules;
  }

  /** Unless it was used since the previous call. */
  releaseIfUnused(): void {
    if (!this.#isUsed) this.#parsed = undefined;
    this.#isUsed = false;
  }

  #use(): Parsed {
    this.#isUsed = true;
    if (this.#parsed) return this.#parsed;

    const structure = this.whole();
    dropDescriptions(structure);
    this.#parsed = { structure, shape: customShape(structure) };
    return this.#parsed;
  }
}

function dropDescriptions(schema: JsonSchema): void {
  // `delete` would turn the object into a slower and larger hash table.
  if (schema.description) schema.description = '';
  for (const [, part] of parts(schema)) dropDescriptions(part);
}
