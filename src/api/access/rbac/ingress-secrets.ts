/** Determines what agents may read for Ingresses and Gateways, which every node serves (docs/adr/0017-ingress.md). */

import type { Ingress, IngressClass } from '../../../machinery/kinds/kind-types.ts';
import type { KubeObject, Service } from '../../../machinery/kinds/types.ts';
import type { Resource } from '../../../machinery/resources/resources.ts';
import { gatewayReferences } from '../../../routing/gateway/references.ts';
import * as g from '../../../routing/gateway/resources.ts';
import { isServed, secretsOf } from '../../../routing/ingress/classes.ts';
import { ownClassOfRoute } from '../../../routing/ingress/traefik-classes.ts';
import { kongClusterPlugins, kongConsumers, kongGroup, kongPlugins } from '../../../routing/kong/types.ts';
import type { KongView } from '../../../routing/kong/view.ts';
import { readable } from '../../../routing/readable.ts';
import { secretsOfRoutes } from '../../../routing/traefik/routing.ts';
import { ingressRoutes, middlewares, tlsOptions, traefikGroups } from '../../../routing/traefik/types.ts';
import { referencesTraefikObjects, type TraefikView } from '../../../routing/traefik/view.ts';
import type { StoreReader, Watch } from '../../../store/types.ts';
import { storedList, storedObject } from '../../objects/lookups.ts';

const group = 'networking.k8s.io';
/** The key prefixes that the results depend on. */
const sources = [`${group}/ingress`, 'core/services/', ...[g.gatewayGroup, kongGroup, ...traefikGroups].map((one) => `${one}/`)];

/** Every node requests the same objects, and a check may scan all Ingresses. So positive results are cached until a source changes. */
export class RouteReferences {
  readonly #store: StoreReader;
  readonly #referenced = new Set<string>();
  readonly #watches: Watch[] = [];

  constructor(store: StoreReader) {
    this.#store = store;
  }

  has(resource: string, namespace: string, name: string): boolean {
    const store = this.#store;
    const key = `${resource}/${namespace}/${name}`;
    if (this.#referenced.has(key)) return true;
    const isReferenced =
      isReferencedByGateway(store, resource, namespace, name) ||
      (resource === 'secrets' && isReferencedByIngress(store, namespace, name));
    if (!isReferenced) return false;
    if (this.#watches.length === 0) {
      const listener = { onEvents: () => this.forget(), onEnd: () => this.forget() };
      this.#watches.push(...sources.map((source) => store.watch(`/registry/${source}`, store.revision, listener)));
    }
    this.#referenced.add(key);
    return true;
  }

  forget(): void {
    this.#referenced.clear();
    for (const watch of this.#watches.splice(0)) watch.cancel();
  }
}

/** Whether an Ingress or IngressRoute that the cluster serves refers to the Secret. */
function isReferencedByIngress(store: StoreReader, namespace: string, secret: string): boolean {
  const traefik = storedTraefik(store);
  const classes = storedList<IngressClass>(store, `${group}/ingressclasses`);
  const kong = storedKong(store, classes);

  // A prefilter: parsing the annotations of thousands of Ingresses for each Secret is slow.
  const mentionsSecret = ({ metadata, spec }: Ingress) =>
    metadata.namespace === namespace &&
    (spec?.tls?.some(({ secretName }) => secretName === secret) ||
      Object.values(metadata.annotations ?? {}).some((text) => text.includes(secret)));
  const isKongCredential = kong.consumers.some(
    ({ metadata, credentials = [] }) => metadata.namespace === namespace && credentials.includes(secret),
  );
  const findService = (serviceNamespace: string, name: string) =>
    storedObject<Service>(store, 'core/services', `${serviceNamespace}/${name}`);
  const referencesSecret = (ingress: Ingress) =>
    // Middlewares in another namespace reference Secrets there, and any Ingress may require credentials.
    (mentionsSecret(ingress) || referencesTraefikObjects(ingress) || isKongCredential) &&
    isServed(ingress, classes) &&
    secretsOf(ingress, { traefik, kong }, findService).includes(`${namespace}/${secret}`);
  const ingresses = (within?: string) => storedList<Ingress>(store, `${group}/ingresses`, within);

  // The Secret's own namespace nearly always matches, and the others then need not be parsed.
  if (ingresses(namespace).some(referencesSecret) || ingresses().some(referencesSecret)) return true;

  const routes = traefik.routes.filter((route) => ownClassOfRoute(route, classes));
  return secretsOfRoutes({ ...traefik, routes }).includes(`${namespace}/${secret}`);
}

const readableObjects = <T extends KubeObject>(store: StoreReader, resource: Resource<T>): T[] =>
  readable(resource, storedList<T>(store, `${resource.group}/${resource.resource}`));

function storedTraefik(store: StoreReader): TraefikView {
  const list = <T extends KubeObject>(resources: readonly Resource<T>[]) =>
    resources.flatMap((one) => readableObjects(store, one));
  return { routes: list(ingressRoutes), middlewares: list(middlewares), options: list(tlsOptions) };
}

function storedKong(store: StoreReader, classes: readonly IngressClass[]): KongView {
  const list = <T extends KubeObject>(resource: Resource<T>) => readableObjects(store, resource);
  return {
    plugins: list(kongPlugins),
    clusterPlugins: list(kongClusterPlugins),
    consumers: list(kongConsumers),
    classes: classes.map(({ metadata }) => metadata.name),
  };
}

/** Whether a Gateway that the cluster serves needs the Secret or ConfigMap. */
function isReferencedByGateway(store: StoreReader, resource: string, namespace: string, name: string): boolean {
  if (resource !== 'secrets' && resource !== 'configmaps') return false;
  const gateways = readableObjects(store, g.gateways);
  if (gateways.length === 0) return false;
  const { secrets, configMaps } = gatewayReferences({
    gateways,
    classes: readableObjects(store, g.gatewayClasses),
    listenerSets: readableObjects(store, g.listenerSets),
    grants: readableObjects(store, g.referenceGrants),
    policies: readableObjects(store, g.backendTlsPolicies),
  });
  return (resource === 'secrets' ? secrets : configMaps).has(`${namespace}/${name}`);
}
