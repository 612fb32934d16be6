/** The Gateway API fields that Kontiki reads and writes. CRD defaults are already applied. */
import type { KubeObject, LabelSelector } from '../../machinery/kinds/types.ts';

export interface GatewayCondition {
  type: string;
  status: 'True' | 'False' | 'Unknown';
  reason: string;
  message: string;
  lastTransitionTime?: string;
  observedGeneration?: number;
}

export interface GatewayClass extends KubeObject {
  spec: { controllerName: string; parametersRef?: { kind: string; name: string } };
  status?: { conditions?: GatewayCondition[]; supportedFeatures?: { name: string }[] };
}

export interface ObjectReference {
  group?: string;
  kind?: string;
  name: string;
  namespace?: string;
}

export interface RouteKind {
  group?: string;
  kind: string;
}

/** `from`: All, Selector, Same or None. */
export interface AllowedNamespaces {
  from?: string;
  selector?: LabelSelector;
}

export interface Listener {
  name: string;
  hostname?: string;
  port: number;
  protocol: string;
  tls?: { mode?: 'Terminate' | 'Passthrough'; certificateRefs?: ObjectReference[] };
  allowedRoutes?: { namespaces?: AllowedNamespaces; kinds?: RouteKind[] };
}

export interface ListenerStatus {
  name: string;
  supportedKinds: RouteKind[];
  attachedRoutes: number;
  conditions: GatewayCondition[];
}

/** Client certificate validation. */
export interface ClientCheck {
  caCertificateRefs: ObjectReference[];
  mode?: 'AllowValidOnly' | 'AllowInsecureFallback';
}

export interface Gateway extends KubeObject {
  spec: {
    gatewayClassName: string;
    listeners: Listener[];
    addresses?: { type?: string; value?: string }[];
    allowedListeners?: { namespaces?: AllowedNamespaces };
    infrastructure?: { annotations?: Record<string, string>; parametersRef?: { kind: string; name: string } };
    tls?: {
      frontend?: {
        default?: { validation?: ClientCheck };
        perPort?: { port: number; tls: { validation?: ClientCheck } }[];
      };
      backend?: { clientCertificateRef?: ObjectReference };
    };
  };
  status?: {
    addresses?: { type?: string; value: string }[];
    attachedListenerSets?: number;
    conditions?: GatewayCondition[];
    listeners?: ListenerStatus[];
  };
}

export interface ListenerSet extends KubeObject {
  spec: { parentRef: ObjectReference; listeners: Listener[] };
  status?: { conditions?: GatewayCondition[]; listeners?: ListenerStatus[] };
}

export interface ParentReference extends ObjectReference {
  port?: number;
  sectionName?: string;
}

export interface HeaderChanges {
  set?: { name: string; value: string }[];
  add?: { name: string; value: string }[];
  remove?: string[];
}

export interface ReplacedPath {
  type: 'ReplaceFullPath' | 'ReplacePrefixMatch';
  replaceFullPath?: string;
  replacePrefixMatch?: string;
}

export interface Filter {
  type: string;
  requestHeaderModifier?: HeaderChanges;
  responseHeaderModifier?: HeaderChanges;
  requestRedirect?: { scheme?: 'http' | 'https'; hostname?: string; path?: ReplacedPath; port?: number; statusCode?: number };
  urlRewrite?: { hostname?: string; path?: ReplacedPath };
  extensionRef?: Required<RouteKind> & { name: string };
  /** Not supported. */
  externalAuth?: unknown;
  requestMirror?: { backendRef: BackendReference; percent?: number; fraction?: { numerator: number; denominator?: number } };
  cors?: {
    allowOrigins?: string[];
    allowMethods?: string[];
    allowHeaders?: string[];
    exposeHeaders?: string[];
    allowCredentials?: boolean;
    maxAge?: number;
  };
}

export interface BackendReference extends ObjectReference {
  port?: number;
  weight?: number;
  filters?: Filter[];
}

export interface NamedValue {
  type?: 'Exact' | 'RegularExpression';
  name: string;
  value: string;
}

export interface RouteMatch {
  path?: { type?: 'Exact' | 'PathPrefix' | 'RegularExpression'; value?: string };
  headers?: NamedValue[];
  queryParams?: NamedValue[];
  /** The HTTP method in an HTTPRoute; the service and method in a GRPCRoute. */
  method?: string | { type?: 'Exact' | 'RegularExpression'; service?: string; method?: string };
}

export interface RouteRule {
  matches?: RouteMatch[];
  filters?: Filter[];
  backendRefs?: BackendReference[];
  timeouts?: { request?: string; backendRequest?: string };
}

export interface ParentStatus {
  parentRef: ParentReference;
  controllerName: string;
  conditions: GatewayCondition[];
}

/** Any kind of route. Those for TLS, TCP and UDP have one rule, which has backends only. */
export interface GatewayRoute extends KubeObject {
  spec: { parentRefs?: ParentReference[]; hostnames?: string[]; rules?: RouteRule[] };
  status?: { parents: ParentStatus[] };
}

export interface ReferenceGrant extends KubeObject {
  spec: {
    from: { group: string; kind: string; namespace: string }[];
    to: { group: string; kind: string; name?: string }[];
  };
}

export interface BackendTlsPolicy extends KubeObject {
  spec: {
    targetRefs: { group: string; kind: string; name: string; sectionName?: string }[];
    validation: {
      caCertificateRefs?: { group: string; kind: string; name: string }[];
      wellKnownCACertificates?: string;
      hostname: string;
      subjectAltNames?: object[];
    };
  };
  status?: { ancestors: { ancestorRef: ParentReference; controllerName: string; conditions: GatewayCondition[] }[] };
}
