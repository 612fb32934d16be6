/** Schemas of GatewayClass, Gateway, ListenerSet, ReferenceGrant and BackendTLSPolicy. Pure. */
import type { JsonSchema, ValidationRule } from '../../machinery/custom/json-schema.ts';
import * as p from './parts.ts';

export const gatewayClass = {
  spec: p.object({
    'controllerName!': {
      ...p.controllerName,
      'x-kubernetes-validations': [{ rule: 'self == oldSelf', message: 'the controller of a class cannot change' }],
    },
    description: { type: 'string', maxLength: 64 },
    parametersRef: p.object({ 'group!': p.groupName, 'kind!': p.kindName, 'name!': p.objectName, namespace: p.namespaceName }),
  }),
  status: p.withDefault(
    p.object({
      conditions: p.withDefault(p.conditions, p.pending('Accepted')),
      supportedFeatures: p.keyed('name', p.object({ 'name!': { type: 'string' } }), 64),
    }),
    {},
  ),
};

const routeKind = p.object({ group: p.withDefault(p.groupName, p.group), 'kind!': p.kindName });

const listener = p.object({
  'name!': p.sectionName,
  hostname: p.hostname,
  'port!': p.port,
  'protocol!': p.text(255),
  tls: p.object(
    {
      mode: p.withDefault(p.oneOf('Terminate', 'Passthrough'), 'Terminate'),
      certificateRefs: p.list(p.secretReference, 64),
      options: p.texts(16),
    },
    [
      {
        rule: "self.mode != 'Terminate' || (has(self.certificateRefs) && size(self.certificateRefs) > 0) || has(self.options)",
        message: 'to end TLS here, a listener needs certificateRefs',
      },
    ],
  ),
  allowedRoutes: p.withDefault(
    p.object({
      namespaces: p.withDefault(
        p.object({ from: p.withDefault(p.oneOf('All', 'Selector', 'Same'), 'Same'), selector: p.labelSelector }),
        { from: 'Same' },
      ),
      kinds: p.list(routeKind, 8),
    }),
    { namespaces: { from: 'Same' } },
  ),
});

const listenerRules: ValidationRule[] = [
  {
    rule: "self.all(l, !(l.protocol in ['HTTP', 'TCP', 'UDP']) || !has(l.tls))",
    message: 'listeners for HTTP, TCP and UDP have no tls',
  },
  {
    rule: "self.all(l, l.protocol != 'HTTPS' || !has(l.tls) || l.tls.mode == 'Terminate')",
    message: 'listeners for HTTPS have the tls mode Terminate',
  },
  { rule: "self.all(l, l.protocol != 'TLS' || has(l.tls))", message: 'listeners for TLS need tls' },
  {
    rule: "self.all(l, !(l.protocol in ['TCP', 'UDP']) || !has(l.hostname))",
    message: 'listeners for TCP and UDP have no hostname',
  },
  {
    rule: `self.all(a, self.exists_one(b, a.port == b.port && a.protocol == b.protocol &&
      (has(a.hostname) ? a.hostname : '') == (has(b.hostname) ? b.hostname : '')))`,
    message: 'two listeners cannot have the same port, protocol and hostname',
  },
];

const listeners = p.keyed('name', listener, 64, { minItems: 1, 'x-kubernetes-validations': listenerRules });

const address = (value: string) =>
  p.object({ type: p.withDefault(p.text(253), 'IPAddress'), [value]: { type: 'string', maxLength: 253 } });

const validation = p.object({
  'caCertificateRefs!': p.list(p.secretReference, 16, { minItems: 1 }),
  mode: p.withDefault(p.oneOf('AllowValidOnly', 'AllowInsecureFallback'), 'AllowValidOnly'),
});

const listenerStatus = p.keyed(
  'name',
  p.object({
    'name!': p.sectionName,
    supportedKinds: p.list(routeKind, 8),
    'attachedRoutes!': p.whole(0),
    'conditions!': p.conditions,
  }),
  64,
);

const waiting: JsonSchema = p.withDefault(p.conditions, p.pending('Accepted', 'Programmed'));

export const gateway = {
  spec: p.object({
    'gatewayClassName!': p.objectName,
    'listeners!': listeners,
    addresses: p.list(address('value'), 16),
    allowedListeners: p.object({
      namespaces: p.withDefault(
        p.object({ from: p.withDefault(p.oneOf('All', 'Selector', 'Same', 'None'), 'None'), selector: p.labelSelector }),
        { from: 'None' },
      ),
    }),
    infrastructure: p.object({ labels: p.texts(8), annotations: p.texts(16), parametersRef: p.localReference }),
    tls: p.object({
      backend: p.object({ clientCertificateRef: p.secretReference }),
      frontend: p.object({
        'default!': p.object({ validation }),
        perPort: p.keyed('port', p.object({ 'port!': p.port, 'tls!': p.object({ validation }) }), 64),
      }),
    }),
  }),
  status: p.withDefault(
    p.object({
      addresses: p.list(address('value!'), 16),
      attachedListenerSets: p.whole(0),
      conditions: waiting,
      listeners: listenerStatus,
    }),
    {},
  ),
};

export const listenerSet = {
  spec: p.object({
    'parentRef!': p.object({
      group: p.withDefault(p.groupName, p.group),
      kind: p.withDefault(p.kindName, 'Gateway'),
      'name!': p.objectName,
      namespace: p.namespaceName,
    }),
    'listeners!': listeners,
  }),
  status: p.withDefault(p.object({ conditions: waiting, listeners: listenerStatus }), {}),
};

export const referenceGrant = {
  spec: p.object({
    'from!': p.list(p.object({ 'group!': p.groupName, 'kind!': p.kindName, 'namespace!': p.namespaceName }), 16, { minItems: 1 }),
    'to!': p.list(p.object({ 'group!': p.groupName, 'kind!': p.kindName, name: p.objectName }), 16, { minItems: 1 }),
  }),
};

const subjectName = p.object({ 'type!': p.oneOf('Hostname', 'URI'), hostname: p.hostname, uri: p.text(253) });

const target = p.object({ 'group!': p.groupName, 'kind!': p.kindName, 'name!': p.objectName, sectionName: p.sectionName });

export const backendTlsPolicy = {
  spec: p.object({
    'targetRefs!': p.list(target, 16, { minItems: 1 }),
    'validation!': p.object(
      {
        caCertificateRefs: p.list(p.localReference, 8),
        wellKnownCACertificates: p.text(253),
        'hostname!': p.preciseHostname,
        subjectAltNames: p.list(subjectName, 5),
      },
      [
        {
          rule: '(has(self.caCertificateRefs) && size(self.caCertificateRefs) > 0) != has(self.wellKnownCACertificates)',
          message: 'either caCertificateRefs or wellKnownCACertificates must be given',
        },
      ],
    ),
    options: p.texts(16),
  }),
  status: p.object({
    'ancestors!': p.list(
      p.object({ 'ancestorRef!': p.parentReference, 'controllerName!': p.controllerName, 'conditions!': p.conditions }),
      16,
    ),
  }),
};
