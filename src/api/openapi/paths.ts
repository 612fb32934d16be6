/** The OpenAPI v3 paths of a kind: operations with their parameters and bodies. */

import type { JsonObject } from '../../lib/collections/json.ts';
import type { KindDefinition, KindVersion } from '../../machinery/resources/kind.ts';
import { schema } from '../../machinery/schemas/schemas.ts';
import { verbsOf } from '../objects/kind-table.ts';
import { type Subresource, subresourceOf, subresourcesOf } from '../subresource-table.ts';
import { type Components, type GroupVersionKind, reference } from './schemas.ts';

const metaPatch = 'io.k8s.apimachinery.pkg.apis.meta.v1.Patch';
const objectTypes = ['application/json', 'application/yaml', 'application/vnd.kubernetes.protobuf'];

function query(name: string, type: 'string' | 'integer' | 'boolean', description: string): JsonObject {
  return { name, in: 'query', description, schema: { type, uniqueItems: true } };
}
function segment(name: string, description: string): JsonObject {
  return { name, in: 'path', required: true, description, schema: { type: 'string', uniqueItems: true } };
}

const pretty = query('pretty', 'string', 'If "true", pretty-print the response.');
const namespaceSegment = segment('namespace', 'The namespace of the objects.');
const nameSegment = segment('name', 'The name of the object.');
const dryRun = query('dryRun', 'string', 'With "All", the request is validated but not persisted.');
const writeParameters = [
  dryRun,
  query('fieldManager', 'string', 'The name of the client or user that makes this change, at most 128 printable characters.'),
  query(
    'fieldValidation',
    'string',
    'How to handle unknown and duplicate fields: "Ignore", "Warn" (the default) or "Strict" (reject).',
  ),
];
const listParameters = [
  query('allowWatchBookmarks', 'boolean', 'Send bookmarks, which only carry a resource version, among the events of a watch.'),
  query('continue', 'string', 'The continue token from the previous page of a list.'),
  query('fieldSelector', 'string', 'Restricts the list to objects with these fields.'),
  query('labelSelector', 'string', 'Restricts the list to objects with these labels.'),
  query('limit', 'integer', 'The maximum number of objects in one page.'),
  query('resourceVersion', 'string', 'The resource version from which the request may be served.'),
  query('resourceVersionMatch', 'string', 'How resourceVersion is applied: "Exact" or "NotOlderThan".'),
  query('sendInitialEvents', 'boolean', 'Begin a watch with events for the existing objects.'),
  query('timeoutSeconds', 'integer', 'The timeout of the request, in seconds.'),
  query('watch', 'boolean', 'Stream changes instead of returning a list.'),
];
const patchParameters = [
  ...writeParameters,
  query('force', 'boolean', 'With server-side apply: take ownership of conflicting fields.'),
];
const deleteParameters = [
  dryRun,
  query('gracePeriodSeconds', 'integer', 'The grace period before the object is deleted, in seconds.'),
  query('propagationPolicy', 'string', 'How dependents are garbage collected: "Orphan", "Background" or "Foreground".'),
];

/** What all operations on a kind at a version need. */
interface Context {
  components: Components;
  gvk: GroupVersionKind;
  /** The prefix of operation ids: `AppsV1`. */
  prefix: string;
  kind: KindDefinition;
  version: KindVersion;
}

function content(body: JsonObject, types = objectTypes): JsonObject {
  return Object.fromEntries(types.map((type) => [type, { schema: body }]));
}

interface OperationRules {
  /** The value of the extension x-kubernetes-action. */
  action: 'get' | 'list' | 'post' | 'put' | 'patch' | 'delete' | 'deletecollection' | 'connect';
  id: string;
  parameters?: JsonObject[];
  requestBody?: JsonObject;
  /** The schema of a successful response. */
  response: JsonObject;
  gvk: GroupVersionKind;
}

function operation({ action, id, parameters, requestBody, response, gvk }: OperationRules): JsonObject {
  const created = action === 'post' ? { '201': { description: 'Created', content: content(response) } } : {};
  return {
    operationId: id,
    ...(parameters ? { parameters } : {}),
    ...(requestBody ? { requestBody } : {}),
    responses: { '200': { description: 'OK', content: content(response) }, ...created, '401': { description: 'Unauthorized' } },
    'x-kubernetes-action': action,
    'x-kubernetes-group-version-kind': gvk,
  };
}

/** Strategic merge patches need generated schemas, so only built-in kinds list them. */
function patchBody({ components, version }: Context): JsonObject {
  components.add(metaPatch, { type: 'object', description: 'The body of a patch; its form depends on the content type.' });
  const types = ['application/apply-patch+yaml', 'application/json-patch+json', 'application/merge-patch+json'];
  if (schema(version.schema)) types.push('application/strategic-merge-patch+json');
  return { content: content(reference(metaPatch), types) };
}

function collection(context: Context, scope: string): JsonObject {
  const { components, gvk, prefix, kind, version } = context;
  const verbs = new Set(verbsOf(kind));
  const name = `${prefix}${scope}${kind.kind}`;
  const item: JsonObject = {};
  if (verbs.has('list')) {
    const response = components.use(`${version.schema}List`);
    item.get = operation({ action: 'list', id: `list${name}`, parameters: listParameters, response, gvk });
  }
  if (verbs.has('create')) {
    const response = components.use(version.schema);
    const requestBody = { content: content(response), required: true };
    item.post = operation({ action: 'post', id: `create${name}`, parameters: writeParameters, requestBody, response, gvk });
  }
  if (verbs.has('deletecollection')) {
    const requestBody = { content: content(components.use('meta.v1.DeleteOptions')) };
    const response = components.use('meta.v1.Status');
    const parameters = [...listParameters, ...deleteParameters];
    item.delete = operation({
      action: 'deletecollection',
      id: `deleteCollection${name}`,
      parameters,
      requestBody,
      response,
      gvk,
    });
  }
  return item;
}

/** Operations that read or change an object or its subresource (`status`, `scale`). */
function changes(context: Context, id: string, response: JsonObject, gvk: GroupVersionKind): JsonObject {
  const verbs = new Set(verbsOf(context.kind));
  const item: JsonObject = {};
  if (verbs.has('get')) item.get = operation({ action: 'get', id: `read${id}`, response, gvk });
  const parameters = writeParameters;
  if (verbs.has('update')) {
    const requestBody = { content: content(response), required: true };
    item.put = operation({ action: 'put', id: `replace${id}`, parameters, requestBody, response, gvk });
  }
  if (verbs.has('patch')) {
    const requestBody = patchBody(context);
    item.patch = operation({ action: 'patch', id: `patch${id}`, parameters: patchParameters, requestBody, response, gvk });
  }
  return item;
}

function single(context: Context, scope: string): JsonObject {
  const { components, gvk, prefix, kind, version } = context;
  const id = `${prefix}${scope}${kind.kind}`;
  const item = changes(context, id, components.use(version.schema), gvk);
  if (verbsOf(kind).includes('delete')) {
    const requestBody = { content: content(components.use('meta.v1.DeleteOptions')) };
    const response = components.use('meta.v1.Status');
    item.delete = operation({ action: 'delete', id: `delete${id}`, parameters: deleteParameters, requestBody, response, gvk });
  }
  return item;
}

function creation({ components }: Context, id: string, { schema, gvk }: NonNullable<Subresource['body']>): JsonObject {
  const response = components.use(schema);
  const requestBody = { content: content(response), required: true };
  return { post: operation({ action: 'post', id: `create${id}`, parameters: writeParameters, requestBody, response, gvk }) };
}

function subresource(context: Context, scope: string, name: string, { body, verbs, connects }: Subresource): JsonObject {
  const { components, gvk, prefix, kind, version } = context;
  const id = `${prefix}${scope}${kind.kind}${name[0]!.toUpperCase()}${name.slice(1)}`;
  const text = { type: 'string' };
  if (name === 'log') return { get: operation({ action: 'get', id: `read${id}`, response: text, gvk }) };
  if (connects) {
    return {
      get: operation({ action: 'connect', id: `connectGet${id}`, response: text, gvk }),
      post: operation({ action: 'connect', id: `connectPost${id}`, response: text, gvk }),
    };
  }
  if (body && !verbs.includes('get')) return creation(context, id, body);
  const response = components.use(body?.schema ?? version.schema);
  if (verbs.includes('get')) return changes(context, id, response, body?.gvk ?? gvk);
  const requestBody = { content: content(response), required: true };
  return { put: operation({ action: 'put', id: `replace${id}`, parameters: writeParameters, requestBody, response, gvk }) };
}

/** `/apis/apps/v1/namespaces/{namespace}/deployments` and everything below it. */
export function kindPaths(context: Context): Record<string, JsonObject> {
  const { gvk, kind } = context;
  const root = gvk.group === '' ? `/api/${gvk.version}` : `/apis/${gvk.group}/${gvk.version}`;
  const scope = kind.namespaced ? 'Namespaced' : '';
  const base = kind.namespaced ? `${root}/namespaces/{namespace}/${kind.plural}` : `${root}/${kind.plural}`;
  const shared = kind.namespaced ? [namespaceSegment, pretty] : [pretty];
  const paths: Record<string, JsonObject> = { [base]: { ...collection(context, scope), parameters: shared } };
  if (kind.namespaced && verbsOf(kind).includes('list')) {
    const { get } = collection(context, 'AllNamespaces');
    paths[`${root}/${kind.plural}`] = { get, parameters: [pretty] };
  }
  const one = `${base}/{name}`;
  const parameters = [nameSegment, ...shared];
  paths[one] = { ...single(context, scope), parameters };
  for (const name of subresourcesOf(kind)) {
    const found = subresourceOf(kind, name) as Subresource;
    paths[`${one}/${name}`] = { ...subresource(context, scope, name, found), parameters };
    if (name === 'proxy') {
      const { get, post } = subresource(context, scope, 'proxyWithPath', found);
      paths[`${one}/proxy/{path}`] = { get, post, parameters: [segment('path', 'The path of the request.'), ...parameters] };
    }
    // The older way to bind, with the pod's name in the body.
    if (name === 'binding' && found.body) {
      const older = creation(context, `${context.prefix}${scope}Binding`, found.body);
      paths[`${root}/namespaces/{namespace}/bindings`] = { ...older, parameters: shared };
    }
  }
  return paths;
}
