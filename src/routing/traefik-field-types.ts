/** The types of the fields in traefik/types.ts. A stored object may never have met a schema, so reading is lenient. */

import { portsFor } from './entry-points.ts';
import { anything, type FieldType, listOf, mapping, text } from './field-types.ts';
import { fieldsIn, isMapping, numberIn } from './values.ts';

/** Another value counts as an empty mapping, as in `tls: true`. */
function loose(fields: Record<string, FieldType>): FieldType {
  const read = mapping(fields);
  return (value, path) => (isMapping(value) ? read(value, path) : value ? {} : undefined);
}

/** A reference without a name finds nothing, which denies the rule's requests. */
function reference(more: Record<string, FieldType> = {}): FieldType {
  const read = mapping({ name: text, namespace: text, ...more });
  return (value, path) => read(isMapping(value) && value.name != null ? value : { ...fieldsIn(value), name: '' }, path);
}

/** Each rule looks at them, so repeated and unknown ones are kept once. */
const entryPoints: FieldType = (value, path) => {
  const names = listOf(anything)(value, path) as unknown[] | undefined;
  return names && [...new Set(names.map((name) => (typeof name === 'string' && portsFor([name]).length > 0 ? name : '')))];
};
const port: FieldType = (value, path) => (typeof value === 'number' ? value : text(value, path));

const middlewares = listOf(reference());
const sticky = loose({ cookie: loose({ name: text, secure: anything, httpOnly: anything }) });
const service = reference({ kind: text, port, scheme: text, sticky, middlewares });
const rule = mapping({ match: text, priority: numberIn, services: listOf(service), middlewares });
const tls = loose({ secretName: text, options: reference() });

export const traefikFieldTypes: Record<string, FieldType> = {
  IngressRoute: mapping({ spec: mapping({ ingressClassName: text, entryPoints, routes: listOf(rule), tls }) }),
  Middleware: mapping({ spec: mapping({}) }),
  TLSOption: mapping({ spec: mapping({ clientAuth: anything }) }),
};
