/** The types of the fields in gateway/types.ts. They have none of a CRD's limits, since a cluster may have those of any release. */
import { type FieldType, flag, listOf, mapOf, mapping, oneOf, text, whole } from './field-types.ts';

const texts = listOf(text);
const port = whole(1, 65_535);
const referenceFields = { group: text, kind: text, 'name!': text, namespace: text };
const reference = mapping(referenceFields);
const parent = mapping({ ...referenceFields, port, sectionName: text });
const conditions = listOf(mapping({ 'type!': text, 'status!': text, 'message!': text }));

const selector = mapping({
  matchLabels: mapOf(text),
  matchExpressions: listOf(mapping({ 'key!': text, 'operator!': text, values: texts })),
});
const namespaces = mapping({ from: text, selector });
const listener = mapping({
  'name!': text,
  hostname: text,
  'port!': port,
  'protocol!': text,
  tls: mapping({ mode: oneOf('Terminate', 'Passthrough'), certificateRefs: listOf(reference) }),
  allowedRoutes: mapping({ namespaces, kinds: listOf(mapping({ group: text, 'kind!': text })) }),
});
const listenersStatus = mapping({
  addresses: listOf(mapping({ value: text })),
  conditions,
  listeners: listOf(mapping({ conditions })),
});

const clientCheck = mapping({ validation: mapping({ 'caCertificateRefs!': listOf(reference), mode: text }) });
const gateway = mapping({
  'gatewayClassName!': text,
  'listeners!': listOf(listener),
  addresses: listOf(mapping({ type: text, value: text })),
  allowedListeners: mapping({ namespaces }),
  infrastructure: mapping({ annotations: mapOf(text) }),
  tls: mapping({
    frontend: mapping({ default: clientCheck, perPort: listOf(mapping({ 'port!': port, 'tls!': clientCheck })) }),
    backend: mapping({ clientCertificateRef: reference }),
  }),
});

const values = listOf(mapping({ type: text, 'name!': text, 'value!': text }));
const headerChanges = mapping({ set: values, add: values, remove: texts });
const replacedPath = mapping({ type: text, replaceFullPath: text, replacePrefixMatch: text });
const filters = listOf(
  mapping({
    'type!': text,
    requestHeaderModifier: headerChanges,
    responseHeaderModifier: headerChanges,
    requestRedirect: mapping({
      scheme: oneOf('http', 'https'),
      hostname: text,
      path: replacedPath,
      port,
      statusCode: oneOf(301, 302, 303, 307, 308),
    }),
    urlRewrite: mapping({ hostname: text, path: replacedPath }),
    extensionRef: reference,
    requestMirror: mapping({
      'backendRef!': mapping({ ...referenceFields, port }),
      percent: whole(),
      fraction: mapping({ 'numerator!': whole(), denominator: whole(1) }),
    }),
    cors: mapping({
      allowOrigins: texts,
      allowMethods: texts,
      allowHeaders: texts,
      exposeHeaders: texts,
      allowCredentials: flag,
      maxAge: whole(),
    }),
  }),
);

const routeStatus = mapping({ 'parents!': listOf(mapping({ conditions })) });

function route(method: FieldType): FieldType {
  const match = mapping({ path: mapping({ type: text, value: text }), headers: values, queryParams: values, method });
  const rule = mapping({
    matches: listOf(match),
    filters,
    backendRefs: listOf(mapping({ ...referenceFields, port, weight: whole(), filters })),
    timeouts: mapping({ request: text, backendRequest: text }),
  });
  return mapping({
    'spec!': mapping({ parentRefs: listOf(parent), hostnames: texts, rules: listOf(rule) }),
    status: routeStatus,
  });
}

const grant = mapping({
  'from!': listOf(mapping({ group: text, kind: text, namespace: text })),
  'to!': listOf(mapping({ group: text, kind: text, name: text })),
});
const policy = mapping({
  'targetRefs!': listOf(mapping({ ...referenceFields, sectionName: text })),
  'validation!': mapping({
    caCertificateRefs: listOf(reference),
    wellKnownCACertificates: text,
    'hostname!': text,
    subjectAltNames: listOf(mapping({})),
  }),
});

export const gatewayFieldTypes: Record<string, FieldType> = {
  GatewayClass: mapping({ 'spec!': mapping({ 'controllerName!': text }), status: mapping({ conditions }) }),
  Gateway: mapping({ 'spec!': gateway, status: listenersStatus }),
  ListenerSet: mapping({
    'spec!': mapping({ 'parentRef!': reference, 'listeners!': listOf(listener) }),
    status: listenersStatus,
  }),
  ReferenceGrant: mapping({ 'spec!': grant }),
  BackendTLSPolicy: mapping({ 'spec!': policy, status: mapping({ 'ancestors!': listOf(mapping({ conditions })) }) }),
  HTTPRoute: route(text),
  GRPCRoute: route(mapping({ type: text, service: text, method: text })),
  TLSRoute: route(text),
  TCPRoute: route(text),
  UDPRoute: route(text),
};
