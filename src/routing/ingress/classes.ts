/** Determines which Ingresses the cluster itself serves. Source: Kubernetes documentation, "Ingress class". */
import type { Ingress, IngressClass } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { parseLabelSelector } from '../../machinery/objects/selectors.ts';
import { Budget } from '../budget.ts';
import { classNameOf } from '../class-name.ts';
import { secretsOfConsumers } from '../consumers.ts';
import { annotatedRequest } from '../dedicated-addresses.ts';
import { type FindService, referenceKey } from '../finders.ts';
import { hasDialectAnnotations, type Referred, routeOptionsOf } from './annotations.ts';

/** The controller name of built-in IngressClasses. */
export const ingressController = 'kontiki.io/ingress';
/** Class annotation with a label selector for the serving nodes. Default: all. */
export const nodesAnnotation = 'kontiki.io/machines';
export const isDefaultAnnotation = 'ingressclass.kubernetes.io/is-default-class';

export const isDefaultIngressClass = ({ metadata }: IngressClass) => metadata.annotations?.[isDefaultAnnotation] === 'true';

/** An Ingress without a class belongs to the default class. Undefined when another controller serves it. */
export function ownClassOf(
  object: Parameters<typeof classNameOf>[0],
  classes: readonly IngressClass[],
): IngressClass | undefined {
  const name = classNameOf(object);
  const ours = classes.filter((one) => one.spec?.controller === ingressController);
  return ours.find((one) => (name ? one.metadata.name === name : isDefaultIngressClass(one)));
}

/** Whether the cluster itself serves the Ingress. */
export const isServed = (ingress: Ingress, classes: readonly IngressClass[]) => ownClassOf(ingress, classes) !== undefined;

/** Whether both are served on the same addresses, where their rules can conflict. */
export function sharesAddress(a: Ingress, b: Ingress, classes: readonly IngressClass[]): boolean {
  const [first, second] = [ownClassOf(a, classes), ownClassOf(b, classes)];
  if (!first || !second) return false;
  return first === second || ![first, second].some(annotatedRequest);
}

/** Whether a node with these labels serves the class. Throws StatusError 400 if the annotation is invalid. */
export function servesClass({ metadata }: Pick<KubeObject, 'metadata'>, labels: Record<string, string> | undefined): boolean {
  return parseLabelSelector(metadata.annotations?.[nodesAnnotation] ?? '')(labels);
}

/** The Ingress's backend Services, as `NAMESPACE/NAME`. */
export function servicesOf({ metadata, spec }: Ingress): string[] {
  const paths = (spec?.rules ?? []).flatMap(({ http }) => http?.paths ?? []);
  const backends = [spec?.defaultBackend, ...paths.map(({ backend }) => backend)];
  return [...new Set(backends.flatMap((backend) => (backend?.service ? `${metadata.namespace}/${backend.service.name}` : [])))];
}

/** The Secrets that a server of the Ingress needs, as `NAMESPACE/NAME`. */
export function secretsOf(ingress: Ingress, referred: Referred = {}, findService: FindService = () => undefined): string[] {
  const { namespace = '' } = ingress.metadata;
  const shown = (ingress.spec?.tls ?? []).flatMap(({ secretName }) => referenceKey(namespace, secretName));
  const own = routeOptionsOf(ingress, referred);
  const { login, clients } = own;
  const users = login ? referenceKey(login.namespace, login.secret) : [];
  const services = servicesOf(ingress).flatMap((key) => findService(namespace, key.slice(namespace.length + 1)) ?? []);
  const annotated = services.filter(hasDialectAnnotations);
  const budget = new Budget();
  const options = [own, ...annotated.map((service) => routeOptionsOf(ingress, referred, service, budget))];
  const consumers = options.flatMap((one) => one.consumers ?? []);
  const all = [...shown, ...users, ...referenceKey(namespace, clients), ...consumers.flatMap(secretsOfConsumers)];
  return [...new Set(all)];
}
