/**
 * Sets the defaults of a structural schema, in place, and removes nulls where the schema does not allow them. Idempotent. Source: the
 * Kubernetes page "Extend the Kubernetes API with CustomResourceDefinitions", sections "Defaulting" and "Defaulting and Nullable".
 */
import { isObject, type JsonObject } from '../../lib/collections/json.ts';
import { setOwnProperty } from '../../lib/collections/own-property.ts';
import { countSteps } from '../../lib/step-limit.ts';
import { sizeText } from '../../lib/text/size-text.ts';
import { itemSchema, type JsonSchema, memberSchema, propertyOf } from '../../machinery/custom/json-schema.ts';
import { copyJson } from '../../machinery/values/copy.ts';
import { failure } from '../../machinery/values/status.ts';

/** Defaults within lists multiply. The store would refuse an object to which they add more than this. */
const addedBytesMax = 4 << 20;

/** True when something changed. Throws StatusError `RequestEntityTooLarge` at the limit, and leaves `value` partly defaulted. */
export function defaultCustom(value: unknown, schema: JsonSchema): boolean {
  const defaulter = new Defaulter();
  defaulter.visit(value, schema);
  return defaulter.hasChanged;
}

interface Defaults {
  /** The size of the schema's own default. */
  bytes: number;
  /** Its properties that have a default. */
  properties: [name: string, schema: JsonSchema][];
}

const known = new WeakMap<JsonSchema, Defaults>();

function defaultsOf(schema: JsonSchema): Defaults {
  let defaults = known.get(schema);
  if (!defaults) {
    const properties = Object.entries(schema.properties ?? {}).filter(([, property]) => property.default !== undefined);
    defaults = { bytes: JSON.stringify(schema.default)?.length ?? 0, properties };
    known.set(schema, defaults);
  }
  return defaults;
}

class Defaulter {
  hasChanged = false;
  #addedBytes = 0;

  visit(value: unknown, schema: JsonSchema): void {
    if (Array.isArray(value)) this.#items(value, schema);
    else if (isObject(value)) this.#members(value, schema);
  }

  #items(value: unknown[], schema: JsonSchema): void {
    const item = itemSchema(schema);
    if (!item) return;
    for (let index = 0; index < value.length; index++) {
      if (isWrongNull(value[index], item) && item.default !== undefined) value[index] = this.#default('', item);
      this.visit(value[index], item);
    }
  }

  #members(value: JsonObject, schema: JsonSchema): void {
    for (const [name, property] of defaultsOf(schema).properties) {
      if (!Object.hasOwn(value, name)) setOwnProperty(value, name, this.#default(name, property));
    }
    for (const name of Object.keys(value)) {
      const member = propertyOf(schema, name) ?? memberSchema(schema);
      if (!member) continue;
      if (isWrongNull(value[name], member)) {
        if (member.default === undefined) delete value[name];
        else setOwnProperty(value, name, this.#default(name, member));
        this.hasChanged = true;
      }
      this.visit(value[name], member);
    }
  }

  #default(name: string, schema: JsonSchema): unknown {
    // A member also has two quotes and a colon.
    const bytes = defaultsOf(schema).bytes + (name === '' ? 0 : name.length + 3);
    countSteps(10 * bytes);
    this.#addedBytes += bytes;
    if (this.#addedBytes > addedBytesMax) {
      const message = `the defaults of the CRD add more than ${sizeText(addedBytesMax, 'amount')} to the object; use fewer items or smaller defaults`;
      throw failure(413, 'RequestEntityTooLarge', message);
    }
    this.hasChanged = true;
    return copyJson(schema.default);
  }
}

function isWrongNull(value: unknown, schema: JsonSchema): boolean {
  return value === null && schema.nullable !== true;
}
