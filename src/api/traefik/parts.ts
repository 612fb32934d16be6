/**
 * Parts that the schemas of Traefik's kinds share. Each also accepts the other spellings that src/routing reads as their
 * author means them. Pure.
 */
import type { JsonSchema } from '../../machinery/custom/json-schema.ts';
import { each, list, object, oneOf, text } from '../built-in-definition.ts';

/** Accepts other types too, since `type` cannot name several. Its fields or items are still checked. */
export const untyped = ({ type: _, ...schema }: JsonSchema): JsonSchema => schema;

/** Accepts the types that a CEL rule allows. */
export const typedBy = (schema: JsonSchema, rule: string, message: string): JsonSchema => ({
  ...untyped(schema),
  'x-kubernetes-validations': [{ rule, message }],
});

/** The API keeps a null here. Elsewhere it drops the field. */
export const nullable = (schema: JsonSchema): JsonSchema => ({ ...schema, nullable: true });

export const mapOf = (values: JsonSchema): JsonSchema => ({ type: 'object', additionalProperties: values });

/** `x-kubernetes-int-or-string` would not allow `x-kubernetes-preserve-unknown-fields`. */
export const textOrInteger: JsonSchema = { anyOf: [{ type: 'integer' }, { type: 'string' }] };
/** Also in quotes. Helm prints a million as 1e+06. */
export const integer: JsonSchema = { ...textOrInteger, pattern: '^(-?[0-9][0-9.e+]*)?$' };
export const scalar: JsonSchema = { maxItems: 0, maxProperties: 0 };
export const texts = list(nullable(textOrInteger));

/** Every string counts as false, also "true". */
export const flag = typedBy({}, "self in [true, false] || self in ['false', '']", 'must be true or false, without quotes');
/** For a field that has no effect. */
export const ignoredFlag: JsonSchema = { anyOf: [{ enum: [true, false] }, { enum: ['true', 'false', '1', '0', ''] }] };

/** Settings that turn a feature on by their presence, so `true` does the same as `{}`. */
export const feature = (fields: Record<string, JsonSchema>): JsonSchema =>
  typedBy(object(fields), "type(self) in [map, bool] || self == '' || self == []", 'must be an object');

const cookie = object({
  ...each('name domain path sameSite', textOrInteger),
  ...each('httpOnly secure', ignoredFlag),
  maxAge: integer,
});

export const references = list(object({ 'name!': text, namespace: text }));

/** Without `name`, which not every use requires. */
export const serviceFields: Record<string, JsonSchema> = {
  ...each('namespace scheme serversTransport strategy', text),
  ...each('nativeLB nodePortLB passHostHeader', ignoredFlag),
  ...each('healthCheck passiveHealthCheck responseForwarding', object({})),
  kind: oneOf('Service', 'TraefikService'),
  port: textOrInteger,
  // Null counts as 0, and a missing weight as 1.
  weight: nullable({ ...integer, minimum: 0 }),
  sticky: typedBy(object({ cookie: untyped(cookie) }), 'self != true', 'must be an object'),
  middlewares: references,
};
