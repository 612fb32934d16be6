/** The status of Gateways and routes, under the names of the Gateway API conformance tests. */

import * as assert from 'uvu/assert';
import { gatewayStatuses } from '../../../../src/controllers/gateway/plan.ts';
import { takenAt } from '../../../../src/machinery/network/host-ports.ts';
import { gatewayRouting } from '../../../../src/routing/gateway/routing.ts';
import type { GatewayCondition } from '../../../../src/routing/gateway/types.ts';
import type { GatewayView } from '../../../../src/routing/gateway/view.ts';
import { test } from '../../../support/uvu.ts';
import { testCa } from '../../api/certificates.ts';
import { gateway, grant, listenerSet, policy, route, to, view } from '../../routing/gateway/gateway-view.ts';

const { cert, key } = await (await testCa()).issue('CN=x');
const data = { 'tls.crt': Buffer.from(cert).toString('base64'), 'tls.key': Buffer.from(key).toString('base64') };
const secrets = { 'default/cert': { data } as never, 'web/cert': { data } as never };

const shortly = (conditions: readonly GatewayCondition[]) =>
  conditions
    .map(({ type, status, reason }) => `${status === 'True' ? '' : '!'}${type}${type === reason ? '' : ` ${reason}`}`)
    .join(', ');

// biome-ignore lint/suspicious/noExplicitAny: statuses of several kinds
type Status = any;

/** The status of the object with this name. */
function plannedStatus(seen: GatewayView, name: string, addresses = ['10.0.0.1']): Status {
  const found = gatewayStatuses(seen, () => addresses, 0).find(({ object }) => object.metadata.name === name);
  return found?.status;
}

const gatewayStatus = (seen: GatewayView, addresses?: string[]) => {
  const { conditions, listeners } = plannedStatus(seen, 'g', addresses);
  const lines = listeners.map((one: Status) => {
    const kinds = one.supportedKinds.map(({ kind }: { kind: string }) => kind.replace('Route', '')).join('+');
    return `${kinds} ${one.attachedRoutes}: ${shortly(one.conditions)}`;
  });
  return [shortly(conditions), ...lines];
};

const fine = 'Accepted, Programmed, ResolvedRefs, !Conflicted NoConflicts';
const https = (reference: object) => ({
  port: 443,
  protocol: 'HTTPS',
  tls: { certificateRefs: [reference as { name: string }] },
});
const kinds = (...names: string[]) => ({ allowedRoutes: { kinds: names.map((kind) => ({ kind })) } });
const halfResolved = 'Accepted ListenersNotValid, Programmed, !ResolvedRefs ListenersNotResolved';
const unresolved = (reason: string) => `!Programmed Invalid, !ResolvedRefs ${reason}, !Conflicted NoConflicts`;

test('Gateways and their listeners', () => {
  const table: [name: string, seen: GatewayView, expected: string[]][] = [
    [
      'GatewayWithAttachedRoutes',
      view([gateway('g', [{}])], { HTTPRoute: [route('r', 'g', [to('a')])] }),
      ['Accepted, Programmed, ResolvedRefs', `HTTP+GRPC 1: ${fine}`],
    ],
    [
      'GatewayListenerUnsupportedProtocol',
      view([gateway('g', [{ protocol: 'example.com/odd' }])]),
      [
        '!Accepted ListenersNotValid, !Programmed Invalid, ResolvedRefs',
        ' 0: !Accepted UnsupportedProtocol, !Programmed UnsupportedProtocol, ResolvedRefs, !Conflicted NoConflicts',
      ],
    ],
    [
      'a protocol with a name that every object of JavaScript has',
      view([gateway('g', [{ protocol: 'constructor' }])]),
      [
        '!Accepted ListenersNotValid, !Programmed Invalid, ResolvedRefs',
        ' 0: !Accepted UnsupportedProtocol, !Programmed UnsupportedProtocol, ResolvedRefs, !Conflicted NoConflicts',
      ],
    ],
    [
      'GatewayInvalidRouteKind',
      view([gateway('g', [kinds('OddRoute'), { port: 81, ...kinds('OddRoute', 'HTTPRoute') }])]),
      [
        halfResolved,
        ` 0: Accepted, ${unresolved('InvalidRouteKinds')}`,
        'HTTP 0: Accepted, Programmed, !ResolvedRefs InvalidRouteKinds, !Conflicted NoConflicts',
      ],
    ],
    [
      'GatewayInvalidTLSConfiguration',
      view([gateway('g', [https({ name: 'missing' })])]),
      [halfResolved, `HTTP+GRPC 0: Accepted, ${unresolved('InvalidCertificateRef')}`],
    ],
    [
      'GatewaySecretMissingReferenceGrant',
      view([gateway('g', [https({ name: 'cert', namespace: 'web' })])], {}, { secrets }),
      [halfResolved, `HTTP+GRPC 0: Accepted, ${unresolved('RefNotPermitted')}`],
    ],
    [
      'GatewaySecretReferenceGrantSpecific',
      view(
        [gateway('g', [https({ name: 'cert', namespace: 'web' })])],
        {},
        {
          ...{ secrets, grants: [grant('web', { kind: 'Gateway', namespace: 'default' }, { kind: 'Secret', name: 'cert' })] },
        },
      ),
      ['Accepted, Programmed, ResolvedRefs', `HTTP+GRPC 0: ${fine}`],
    ],
    [
      'GatewaySecretReferenceGrantAllInNamespace',
      view(
        [gateway('g', [https({ name: 'cert', namespace: 'web' })])],
        {},
        { secrets, grants: [grant('web', { kind: 'Gateway', namespace: 'default' }, { kind: 'Secret' })] },
      ),
      ['Accepted, Programmed, ResolvedRefs', `HTTP+GRPC 0: ${fine}`],
    ],
    [
      'GatewayWithAttachedRoutesWithPort8080',
      view([gateway('g', [{ port: 8080 }])], { HTTPRoute: [route('r', 'g', [to('a')])] }),
      ['Accepted, Programmed, ResolvedRefs', `HTTP+GRPC 1: ${fine}`],
    ],
    [
      'GatewaySecretInvalidReferenceGrant',
      view(
        [gateway('g', [https({ name: 'cert', namespace: 'web' })])],
        {},
        {
          ...{ secrets, grants: [grant('web', { kind: 'Gateway', namespace: 'default' }, { kind: 'Secret', name: 'other' })] },
        },
      ),
      [halfResolved, `HTTP+GRPC 0: Accepted, ${unresolved('RefNotPermitted')}`],
    ],
    [
      'GatewayInvalidParametersRef',
      view([gateway('g', [{}], { infrastructure: { parametersRef: { kind: 'X', name: 'x' } } })]),
      ['!Accepted InvalidParameters, !Programmed Invalid, ResolvedRefs', `HTTP+GRPC 0: ${fine}`],
    ],
  ];
  for (const [name, seen, expected] of table) assert.equal(gatewayStatus(seen), expected, name);
  const checking = (reference: object, more = {}) => {
    const validation = { caCertificateRefs: [{ kind: 'ConfigMap', name: 'ca', ...reference }], ...more };
    const listeners = [https({ name: 'cert' }), { port: 80 }];
    const configMap = (_: string, name: string) => (name === 'ca' ? ({ data: { 'ca.crt': cert } } as never) : undefined);
    return gatewayStatus(
      view([gateway('g', listeners, { tls: { frontend: { default: { validation } } } })], {}, { secrets, configMap }),
    );
  };
  const bothFine = [`HTTP+GRPC 0: ${fine}`, `HTTP+GRPC 0: ${fine}`];
  assert.equal(checking({}), ['Accepted, Programmed, ResolvedRefs', ...bothFine], 'GatewayFrontendClientCertificateValidation');
  assert.equal(
    checking({}, { mode: 'AllowInsecureFallback' }),
    ['Accepted, Programmed, ResolvedRefs, InsecureFrontendValidationMode ConfigurationChanged', ...bothFine],
    'GatewayFrontendClientCertificateValidationInsecureFallback',
  );
  const wrong = [
    [{ name: 'missing' }, 'InvalidCACertificateRef'],
    [{ kind: 'Odd' }, 'InvalidCACertificateKind'],
    [{ namespace: 'web' }, 'RefNotPermitted'],
  ] as const;
  for (const [reference, reason] of wrong) {
    const refused = `!Accepted NoValidCACertificate, !Programmed NoValidCACertificate, !ResolvedRefs ${reason}, !Conflicted NoConflicts`;
    const expected = [halfResolved, `HTTP+GRPC 0: ${refused}`, bothFine[1]];
    assert.equal(checking(reference), expected, 'GatewayInvalidFrontendClientCertificateValidation');
  }
  assert.equal(gatewayStatus(view([gateway('g', [{}])]), [])[0], 'Accepted, !Programmed AddressNotAssigned, ResolvedRefs');
  const other = gateway('g', [{}], { addresses: [{ type: 'IPAddress', value: '192.0.2.1' }] });
  assert.equal(gatewayStatus(view([other]))[0], 'Accepted, !Programmed AddressNotUsable, ResolvedRefs');
});

test('GatewayInvalidTLSBackendConfiguration', () => {
  const statusWithClientCertificate = (clientCertificateRef: object) =>
    gatewayStatus(view([gateway('g', [{}], { tls: { backend: { clientCertificateRef } } })], {}, { secrets }))[0];
  assert.is(statusWithClientCertificate({ name: 'cert' }), 'Accepted, Programmed, ResolvedRefs');
  const invalid = 'Accepted, Programmed, !ResolvedRefs InvalidClientCertificateRef';
  for (const reference of [{ name: 'missing' }, { name: 'cert', kind: 'Odd' }, { name: 'cert', group: 'example.com' }])
    assert.is(statusWithClientCertificate(reference), invalid, JSON.stringify(reference));
  assert.is(
    statusWithClientCertificate({ name: 'cert', namespace: 'web' }),
    'Accepted, Programmed, !ResolvedRefs RefNotPermitted',
  );
});

test('listeners whose port another program has', () => {
  const node = (name: string, ports?: string) =>
    ({ metadata: { name, annotations: ports ? { 'kontiki.io/taken-ports': ports } : {} } }) as never;
  const of = (...nodes: never[]) =>
    gatewayStatus(
      view(
        [gateway('g', [{ port: 8080 }, { port: 808 }])],
        {},
        { taken: ({ port }) => takenAt({ port, protocol: 'TCP' }, nodes) },
      ),
    );
  const other = `HTTP+GRPC 0: ${fine}`;
  assert.equal(of(node('a', '8080,9090'), node('b')), [
    'Accepted, Programmed, ResolvedRefs',
    'HTTP+GRPC 0: Accepted, !Programmed PortUnavailable, ResolvedRefs, !Conflicted NoConflicts',
    other,
  ]);
  assert.equal(of(node('a', '9090,8080')), [
    'Accepted ListenersNotValid, Programmed, ResolvedRefs',
    'HTTP+GRPC 0: !Accepted PortUnavailable, !Programmed PortUnavailable, ResolvedRefs, !Conflicted NoConflicts',
    other,
  ]);
  assert.is(
    takenAt({ port: 8080, protocol: 'TCP' }, [node('a', '8080'), node('b')])?.message,
    'Another process is using port 8080 on a',
  );
  const encrypting = { metadata: { name: 'b', annotations: { 'kontiki.io/wireguard-key': 'key' } } } as never;
  const tunnels = [8472, 51_820, 8080].map(
    (port) => takenAt({ port, protocol: 'UDP' }, [node('a', '8080'), encrypting])?.message,
  );
  const has = 'The pod network tunnel is using port';
  assert.equal(tunnels, [`${has} 8472/udp on a, b`, `${has} 51820/udp on b`, undefined]);
  const seen = view(
    [gateway('g', [{ port: 8472, protocol: 'UDP' }])],
    {},
    { taken: ({ port }) => takenAt({ port, protocol: 'UDP' }, [encrypting]) },
  );
  assert.match(gatewayStatus(seen)[1]!, '!Accepted PortUnavailable');
});

const parents = (status: Status) => status?.parents.map((one: Status) => shortly(one.conditions)).join('; ');

test('routes and what they refer to', () => {
  const gateways = () => [
    gateway('g', [
      { name: 'one', hostname: '*.example.com' },
      { name: 'two', port: 8080 },
    ]),
    gateway('closed', [{ hostname: 'a.test', ...kinds('GRPCRoute') }]),
    gateway('tls', [{ port: 443, protocol: 'TLS', hostname: 'a.test', tls: { mode: 'Passthrough' } }]),
  ];
  const at = (sectionName: string, port?: number) => ({ name: 'g', sectionName, ...(port ? { port } : {}) });
  const regular = { matches: [{ path: { type: 'RegularExpression', value: '(?<=/)a' } }], ...to('a') };
  const foreign = { name: 'a', port: 80, namespace: 'web' };
  const by = (kind: string) => ({
    filters: [{ type: 'ExtensionRef', extensionRef: { group: 'traefik.io', kind, name: 'x' } }],
    ...to('a'),
  });
  const table: [name: string, ofRoute: ReturnType<typeof route>, expected: string | undefined][] = [
    ['HTTPRouteSimpleSameNamespace', route('r', 'g', [to('a')]), 'Accepted, ResolvedRefs'],
    ['HTTPRouteInvalidNonExistentBackendRef', route('r', 'g', [to('missing')]), 'Accepted, !ResolvedRefs BackendNotFound'],
    ['HTTPRouteInvalidBackendRefUnknownKind', route('r', 'g', [to('a', { kind: 'Odd' })]), 'Accepted, !ResolvedRefs InvalidKind'],
    [
      'HTTPRouteInvalidCrossNamespaceBackendRef',
      route('r', 'g', [{ backendRefs: [foreign] }]),
      'Accepted, !ResolvedRefs RefNotPermitted',
    ],
    [
      'HTTPRouteInvalidParentRefNotMatchingSectionName',
      route('r', at('three'), [to('a')]),
      '!Accepted NoMatchingParent, ResolvedRefs',
    ],
    [
      'HTTPRouteInvalidParentRefNotMatchingListenerPort',
      route('r', { name: 'g', port: 81 }, [to('a')]),
      '!Accepted NoMatchingParent, ResolvedRefs',
    ],
    [
      'HTTPRouteInvalidParentRefSectionNameNotMatchingPort',
      route('r', at('one', 8080), [to('a')]),
      '!Accepted NoMatchingParent, ResolvedRefs',
    ],
    [
      'HTTPRouteInvalidCrossNamespaceParentRef',
      route('r', { name: 'g', namespace: 'default' }, [to('a')], {}, 'web'),
      '!Accepted NotAllowedByListeners, ResolvedRefs',
    ],
    ['HTTPRouteDisallowedKind', route('r', 'closed', [to('a')]), '!Accepted NotAllowedByListeners, ResolvedRefs'],
    [
      'HTTPRouteHostnameIntersection',
      route('r', at('one'), [to('a')], { hostnames: ['example.com'] }),
      '!Accepted NoMatchingListenerHostname, ResolvedRefs',
    ],
    [
      'HTTPRouteRequestMirror to nobody',
      route('r', 'g', [
        { filters: [{ type: 'RequestMirror', requestMirror: { backendRef: { name: 'missing', port: 80 } } }], ...to('a') },
      ]),
      'Accepted, !ResolvedRefs BackendNotFound',
    ],
    ['a filter that does not exist', route('r', 'g', [by('Middleware')]), 'Accepted, !ResolvedRefs BackendNotFound'],
    ['a filter of an unknown kind', route('r', 'g', [by('Plugin'), to('a')]), 'Accepted, !ResolvedRefs InvalidKind'],
    ['HTTPRoute, nothing of which is supported', route('r', 'g', [regular]), '!Accepted UnsupportedValue, ResolvedRefs'],
    [
      'HTTPRoute, partly supported',
      route('r', 'g', [regular, to('a')]),
      'Accepted, ResolvedRefs, PartiallyInvalid UnsupportedValue',
    ],
    ['HTTPRoute of another controller', route('r', 'theirs', [to('a')]), undefined],
  ];
  for (const [name, ofRoute, expected] of table)
    assert.equal(parents(plannedStatus(view(gateways(), { HTTPRoute: [ofRoute] }), 'r')), expected, name);
  const tls = (hostname: string) => view(gateways(), { TLSRoute: [route('r', 'tls', [to('a')], { hostnames: [hostname] })] });
  assert.equal(parents(plannedStatus(tls('a.test'), 'r')), 'Accepted, ResolvedRefs', 'TLSRouteSimpleSameNamespace');
  assert.equal(
    parents(plannedStatus(tls('b.test'), 'r')),
    '!Accepted NoMatchingListenerHostname, ResolvedRefs',
    'TLSRouteInvalidNoMatchingListenerHostname',
  );
  const tcp = view(gateways(), { TCPRoute: [route('r', at('one'), [to('a')])] });
  assert.equal(
    parents(plannedStatus(tcp, 'r')),
    '!Accepted NotAllowedByListeners, ResolvedRefs',
    'TCPRouteInvalidNonTCPListener',
  );
  const grants = [grant('web', { kind: 'HTTPRoute', namespace: 'default' }, { kind: 'Service' })];
  const granted = view(gateways(), { HTTPRoute: [route('r', 'g', [{ backendRefs: [foreign] }])] }, { grants });
  assert.equal(parents(plannedStatus(granted, 'r')), 'Accepted, ResolvedRefs', 'HTTPRouteReferenceGrant');
});

test('routes for connections and datagrams', () => {
  const passed = { port: 443, protocol: 'TLS', tls: { mode: 'Passthrough' as const } };
  const listeners = { TCPRoute: { protocol: 'TCP' }, UDPRoute: { protocol: 'UDP' }, TLSRoute: passed };
  for (const [kind, listener] of Object.entries(listeners)) {
    const request = (rule: object, parent: object = { name: 'g' }, grants: GatewayView['grants'] = []) => {
      const routes = ['r', 'later'].map((name) =>
        route(name, parent, [rule], kind === 'TLSRoute' ? { hostnames: ['a.test'] } : {}),
      );
      const seen = view(
        [
          gateway('g', [
            { name: 'here', ...listener },
            { name: 'web', port: 80 },
          ]),
        ],
        { [kind]: routes },
        { grants },
      );
      return [parents(plannedStatus(seen, 'r')), plannedStatus(seen, 'g').listeners[0].attachedRoutes];
    };
    const foreign = { backendRefs: [{ name: 'a', port: 80, namespace: 'web' }] };
    const granted = (to: object) => [grant('web', { kind, namespace: 'default' }, { kind: 'Service', ...to })];
    const refused = (reason: string) => [`Accepted, !ResolvedRefs ${reason}`, 2];
    assert.equal(request(to('a')), ['Accepted, ResolvedRefs', 2], `${kind}MultipleRoutesAttachment`);
    assert.equal(request(to('missing')), refused('BackendNotFound'), `${kind}InvalidBackendRefNonexistent`);
    assert.equal(request(to('a', { kind: 'Odd' })), refused('InvalidKind'), `${kind}InvalidBackendRefUnknownKind`);
    assert.equal(request(foreign), refused('RefNotPermitted'), `${kind}InvalidCrossNamespaceBackendRef`);
    assert.equal(
      request(foreign, { name: 'g' }, granted({ name: 'b' })),
      refused('RefNotPermitted'),
      `${kind}InvalidReferenceGrant`,
    );
    assert.equal(request(foreign, { name: 'g' }, granted({})), ['Accepted, ResolvedRefs', 2], `${kind}ReferenceGrant`);
    const elsewhere = request(to('a'), { name: 'g', sectionName: 'web' });
    assert.equal(elsewhere, ['!Accepted NotAllowedByListeners, ResolvedRefs', 0], `${kind}NotAllowedByListeners`);
    const nowhere = request(to('a'), { name: 'g', sectionName: 'odd' });
    assert.equal(nowhere, ['!Accepted NoMatchingParent, ResolvedRefs', 0], `${kind}InvalidNoMatchingListener`);
  }
});

test('ListenerSets: who is let in, and who keeps a port or hostname', () => {
  const open = { allowedListeners: { namespaces: { from: 'All' } } };
  const sets = (allowed: object) => {
    const gateways = [gateway('g', [{ hostname: 'a.test' }], allowed)];
    const listenerSets = [
      listenerSet('first', 'g', [{ hostname: 'a.test' }, { hostname: 'b.test' }, { port: 5000, protocol: 'TCP' }]),
      listenerSet('second', 'g', [{ hostname: 'b.test' }, { port: 5000 }]),
    ];
    const parentRef = { kind: 'ListenerSet', name: 'first', sectionName: 'l1' };
    const seen = view(gateways, { HTTPRoute: [route('r', parentRef, [to('a')])] }, { listenerSets });
    const of = (name: string) => {
      const { conditions, listeners } = plannedStatus(seen, name);
      return [
        shortly(conditions),
        ...listeners.map((one: Status) => `${one.attachedRoutes} ${shortly(one.conditions.slice(0, 1))}`),
      ];
    };
    return {
      first: of('first'),
      second: of('second'),
      route: parents(plannedStatus(seen, 'r')),
      count: plannedStatus(seen, 'g').attachedListenerSets,
    };
  };
  assert.equal(sets({}).first, ['!Accepted NotAllowed, !Programmed NotAllowed'], 'ListenerSetDefaultNotAllowed');
  assert.equal(sets(open), {
    first: ['Accepted, Programmed', '0 !Accepted HostnameConflict', '1 Accepted', '0 Accepted'],
    second: [
      '!Accepted ListenersNotValid, !Programmed ListenersNotValid',
      '0 !Accepted HostnameConflict',
      '0 !Accepted ProtocolConflict',
    ],
    ...{ route: 'Accepted, ResolvedRefs', count: 1 },
  });
});

test('a bad listener takes down no other', () => {
  const passthrough = { port: 443, protocol: 'TLS', hostname: 'a.test', tls: { mode: 'Passthrough' as const } };
  const shop = { port: 8080, hostname: 'shop.test' };
  const cases: [name: string, listeners: object[], accepted: string[]][] = [
    ["TCP on the Gateway's HTTP port", [shop, { port: 8080, protocol: 'TCP' }], ['Accepted', '!Accepted ProtocolConflict']],
    ["TLS for the Gateway's HTTPS host", [shop, passthrough], ['Accepted', '!Accepted HostnameConflict']],
    ['an invalid kind beside a valid one', [{ ...shop, ...kinds('OddRoute', 'HTTPRoute') }], ['Accepted']],
  ];
  const own = [
    { port: 8080, hostname: 'a.test' },
    { ...https({ name: 'cert' }), hostname: 'a.test' },
  ];
  const gateways = [gateway('g', own, { allowedListeners: { namespaces: { from: 'Same' } } })];
  const routes = { HTTPRoute: [route('r', { kind: 'ListenerSet', name: 'set' }, [to('a')])] };

  for (const [name, listeners, accepted] of cases) {
    const seen = view(gateways, routes, { secrets, listenerSets: [listenerSet('set', 'g', listeners)] });
    const conditions = plannedStatus(seen, 'set').listeners.map((one: Status) => shortly(one.conditions.slice(0, 1)));
    const hosts = gatewayRouting(seen).routing.routes.map(({ host }) => host);
    assert.equal([conditions, hosts, plannedStatus(seen, 'g').attachedListenerSets], [accepted, ['shop.test'], 1], name);
  }
});

test('a ListenerSet whose only listener lacks its certificate is not accepted, and does not count', () => {
  const gateways = [gateway('g', [{}], { allowedListeners: { namespaces: { from: 'Same' } } })];
  const seen = view(
    gateways,
    {},
    { secrets, listenerSets: [listenerSet('set', 'g', [https({ name: 'cert', namespace: 'web' })])] },
  );

  assert.is(shortly(plannedStatus(seen, 'set').conditions), '!Accepted ListenersNotValid, !Programmed ListenersNotValid');
  assert.is(plannedStatus(seen, 'g').attachedListenerSets, 0);
});

test('ListenerSets: whose routes they take', () => {
  const allowed = (from: object, namespace: string) => {
    const gateways = [gateway('g', [{}], { allowedListeners: { namespaces: from } })];
    return plannedStatus(view(gateways, {}, { listenerSets: [listenerSet('set', 'g', [{ port: 81 }], namespace)] }), 'set')
      .conditions[0].status;
  };
  assert.is(allowed({ from: 'None' }, 'default'), 'False', 'ListenerSetAllowedNamespaceNone');
  assert.equal(
    ['default', 'web'].map((one) => allowed({ from: 'Same' }, one)),
    ['True', 'False'],
    'ListenerSetAllowedNamespaceSame',
  );
  const selector = { matchLabels: { name: 'web' } };
  assert.equal(
    ['default', 'web'].map((one) => allowed({ from: 'Selector', selector }, one)),
    ['False', 'True'],
    'ListenerSetAllowedNamespaceSelector',
  );
  const gateways = [gateway('g', [{ name: 'own' }], { allowedListeners: { namespaces: { from: 'All' } } })];
  const all = { namespaces: { from: 'All' } };
  const listenerSets = [
    listenerSet('set', 'g', [
      { name: 'narrow', port: 81 },
      { name: 'wide', port: 82, allowedRoutes: all },
      { name: 'calls', port: 83, ...kinds('GRPCRoute') },
    ]),
  ];
  const set = (sectionName: string) => ({ kind: 'ListenerSet', name: 'set', namespace: 'default', sectionName });
  const of = (parent: string | object, namespace?: string) =>
    parents(plannedStatus(view(gateways, { HTTPRoute: [route('r', parent, [to('a')], {}, namespace)] }, { listenerSets }), 'r'));
  assert.is(of(set('narrow')), 'Accepted, ResolvedRefs', 'ListenerSetHTTPRouting');
  assert.is(of(set('narrow'), 'web'), '!Accepted NotAllowedByListeners, ResolvedRefs', 'ListenerSetAllowedRoutesNamespaces');
  assert.is(of(set('wide'), 'web'), 'Accepted, ResolvedRefs', 'ListenerSetAllowedRoutesNamespaces');
  assert.is(of(set('calls')), '!Accepted NotAllowedByListeners, ResolvedRefs', 'ListenerSetAllowedRoutesSupportedKinds');
  const ofGateway = of({ name: 'g', sectionName: 'narrow' });
  assert.is(ofGateway, '!Accepted NoMatchingParent, ResolvedRefs', 'ListenerSetGatewayParentSectionNameNotFound');
  const both = route('r', 'g', [to('a')], { parentRefs: [{ name: 'g' }, set('calls')] });
  assert.is(
    parents(plannedStatus(view(gateways, { HTTPRoute: [both] }, { listenerSets }), 'r')),
    'Accepted, ResolvedRefs; !Accepted NotAllowedByListeners, ResolvedRefs',
    'ListenerSetDualParentRefIndependence, ListenerSetRouteStatusScopedToParentRef',
  );
});

test('GatewayClassObservedGenerationBump, GatewayObservedGenerationBump, HTTPRouteObservedGenerationBump, BackendTLSPolicyObservedGenerationBump', () => {
  const configMap = () => ({ data: { 'ca.crt': cert } }) as never;
  const seen = view(
    [gateway('g', [{}])],
    { HTTPRoute: [route('r', 'g', [to('a')])] },
    { policies: [policy('a', 'a.test')], configMap },
  );
  const generations = () =>
    gatewayStatuses(seen, () => ['10.0.0.1'], 0).map(({ status }) => [
      ...new Set(JSON.stringify(status).match(/(?<="observedGeneration":)\d+/g)),
    ]);
  assert.equal(generations(), [['1'], ['1'], ['1'], ['1']]);
  for (const { object } of gatewayStatuses(seen, () => ['10.0.0.1'], 0)) object.metadata.generation = 2;
  assert.equal(generations(), [['2'], ['2'], ['2'], ['2']]);
});

test('BackendTLSPolicyConflictResolution', () => {
  const policies = [policy('a', 'a.test'), policy('a', 'b.test')];
  policies[1]!.metadata.name = 'later';
  const configMap = () => ({ data: { 'ca.crt': cert } }) as never;
  const seen = view([gateway('g', [{}])], { HTTPRoute: [route('r', 'g', [to('a')])] }, { policies, configMap });
  const of = (name: string) => plannedStatus(seen, name).ancestors.map((one: Status) => shortly(one.conditions.slice(0, 1)));
  assert.equal([of('for-a'), of('later')], [['Accepted'], ['!Accepted Conflicted']]);
  assert.is(parents(plannedStatus(seen, 'r')), 'Accepted, ResolvedRefs');
});

test('BackendTLSPolicies', () => {
  const routes = { HTTPRoute: [route('r', 'g', [to('a')])] };
  const statusWithCa = (issuer: string | undefined, more = {}) => {
    const configMap = () => (issuer === undefined ? undefined : ({ data: { 'ca.crt': issuer } } as never));
    const seen = view([gateway('g', [{}])], routes, { policies: [policy('a', 'a.test', more)], configMap });
    return [
      plannedStatus(seen, 'for-a')
        .ancestors.map((one: Status) => shortly(one.conditions))
        .join(),
      parents(plannedStatus(seen, 'r')),
    ];
  };
  assert.equal(statusWithCa(cert), ['Accepted, ResolvedRefs', 'Accepted, ResolvedRefs']);
  const refused = 'Accepted, !ResolvedRefs BackendNotFound';
  const missing = ['!Accepted NoValidCACertificate, !ResolvedRefs InvalidCACertificateRef', refused];
  assert.equal(statusWithCa(undefined), missing, 'BackendTLSPolicyInvalidCACertificateRef');
  const wrong = { caCertificateRefs: [{ group: '', kind: 'Odd', name: 'x' }] };
  const odd = ['!Accepted NoValidCACertificate, !ResolvedRefs InvalidKind', refused];
  assert.equal(statusWithCa(cert, wrong), odd, 'BackendTLSPolicyInvalidKind');
});

test('times stay as long as statuses do', () => {
  const gateways = [gateway('g', [{}])];
  const first = gatewayStatuses(view(gateways), () => [], 0).find(({ object }) => object === gateways[0]);
  Object.assign(gateways[0]!, { status: first?.status });
  const later = gatewayStatuses(view(gateways), () => ['10.0.0.1'], 60_000).find(({ object }) => object === gateways[0]);
  const times = (later!.status as Status).conditions.map((one: GatewayCondition) => one.lastTransitionTime);
  assert.equal(times, ['1970-01-01T00:00:00Z', '1970-01-01T00:01:00Z', '1970-01-01T00:00:00Z']);
});

test('a route that another one closes says so, and names that one only in its own namespace', () => {
  const guard = { type: 'ExtensionRef', extensionRef: { group: 'traefik.io', kind: 'Middleware', name: 'office' } };
  const gateways = [
    gateway('g', [{ allowedRoutes: { namespaces: { from: 'All' } } }], { allowedListeners: { namespaces: { from: 'All' } } }),
    gateway('dedicated', [{ port: 80 }]),
  ];
  const on = (host: string) => ({ hostnames: [host] });
  const parent = { name: 'g', namespace: 'default' };
  const HTTPRoute = [
    route('guarded', { kind: 'ListenerSet', name: 'set' }, [{ filters: [guard], ...to('a') }], on('a.test')),
    route('closed', 'g', [to('a')], on('a.test')),
    route('borrowing', parent, [to('a', { namespace: 'default' })], on('a.test'), 'web'),
    route('other-host', 'g', [to('a')], on('b.test')),
    route('other-address', 'dedicated', [to('a')], on('a.test')),
    route('other-namespace', parent, [to('a')], on('a.test'), 'web'),
  ];
  const seen = view(
    gateways,
    { HTTPRoute },
    {
      listenerSets: [listenerSet('set', 'g', [{}])],
      grants: [grant('default', { kind: 'HTTPRoute', namespace: 'web' }, { kind: 'Service' })],
      isDedicated: ({ metadata }) => metadata.name === 'dedicated',
    },
  );
  const messageOf = (name: string) => plannedStatus(seen, name).parents[0].conditions[0].message;

  assert.match(messageOf('closed'), 'HTTPRoute guarded');
  assert.match(messageOf('borrowing'), 'namespace default');
  assert.not.match(messageOf('borrowing'), 'guarded');
  assert.equal(['other-host', 'other-address', 'other-namespace'].map(messageOf), ['', '', '']);
});

test.run();
