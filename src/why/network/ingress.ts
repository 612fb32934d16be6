/** Explains why an Ingress does not route traffic. */

import { addressStatus } from '../../controllers/address-service.ts';
import { problemsOf } from '../../controllers/ingress/plan.ts';
import { remedy } from '../../machinery/diagnosis/advice.ts';
import type { Ingress, IngressClass } from '../../machinery/kinds/kind-types.ts';
import type { Service } from '../../machinery/kinds/types.ts';
import { addressFix } from '../../machinery/network/address-requests.ts';
import * as r from '../../machinery/resources/resources.ts';
import { disabledText } from '../../machinery/settings/built-ins.ts';
import { listed } from '../../machinery/values/words.ts';
import { callsOfIngress } from '../../network/index.ts';
import { classAnnotation, classNameOf } from '../../routing/class-name.ts';
import { addressServiceName, addressServiceOf, annotatedRequest } from '../../routing/dedicated-addresses.ts';
import type { FindService } from '../../routing/finders.ts';
import { routeOptionsOf } from '../../routing/ingress/annotations.ts';
import { isServed, ownClassOf, secretsOf, sharesAddress } from '../../routing/ingress/classes.ts';
import { hostsOf } from '../../routing/ingress/host-names.ts';
import { routingOf } from '../../routing/ingress/routing.ts';
import { pluginsOf } from '../../routing/kong/view.ts';
import type { Routing } from '../../routing/model.ts';
import { errorService } from '../../routing/nginx/custom-errors.ts';
import { referencesTraefikObjects } from '../../routing/traefik/view.ts';
import type { Explanation } from '../explanation.ts';
import { type Cause, cause, causedBy, joinDiagnoses } from '../explanation.ts';
import type { Sources } from '../sources.ts';
import { addressFindings, offSubnetDoubts, routedCausesOf } from './addresses.ts';
import { missingBackends, slicesOf } from './backends.ts';
import { checkCalls, withCheckedCalls } from './called-services.ts';
import { problemsWithOrders } from './certificate-orders.ts';
import { borrowingHosts, certificateCauses, chainNotes, uncoveredNotes } from './certificates.ts';
import { ingressPortsMissing } from './host-ports.ts';
import { kongOf, traefikNeedsOf, traefikOf } from './referred-objects.ts';
import { groupedByService, type KnownProblems, type OfServices, readSecrets, withCauses } from './routing-problems.ts';
import { silentPorts } from './service.ts';

export interface IngressExplanation extends Explanation {
  /** Whether it is served, as far as the caller may know. */
  isServed: boolean;
  ofServices?: OfServices;
}

/** An IngressClass is hidden from a namespace's users. For them, an Ingress that has no address after this time is not served. */
const addressMs = 10_000;

/** A search checks an Ingress beside no more of those that share its host. */
const neighboursMax = 10;

/** Finds the Ingresses that may close one, or serve its canary. Those that share a path with it come first. */
export function neighboursAmong(all: readonly Ingress[]): (ingress: Ingress) => Ingress[] {
  const keysOf = (ingress: Ingress) => {
    const paths = (ingress.spec?.rules ?? []).flatMap(
      ({ host, http }) => http?.paths?.map(({ path }) => `${host} ${path}`) ?? [],
    );
    return [...new Set([...paths, ...hostsOf(ingress)])].map((key) => `${ingress.metadata.namespace} ${key}`);
  };
  const index = new Map<string, Ingress[]>();
  for (const one of all) for (const key of keysOf(one)) index.getOrInsertComputed(key, () => []).push(one);

  return (ingress) => {
    const sharing = new Set(keysOf(ingress).flatMap((key) => index.get(key)?.slice(0, neighboursMax + 1) ?? []));
    return [...sharing].filter(({ metadata }) => metadata.name !== ingress.metadata.name).slice(0, neighboursMax);
  };
}

/** The mistakes that keep the Ingress from being served. Its backends are not examined. */
export async function ingressMistakes(ingress: Ingress, neighbours: readonly Ingress[], sources: Sources): Promise<Cause[]> {
  const found = await inspectRules(ingress, neighbours, sources);
  return 'state' in found ? (found.causes ?? []) : found.problems.causes;
}

export async function routingOfIngress(ingress: Ingress, sources: Sources): Promise<Routing | undefined> {
  const found = await inspectRules(ingress, [], sources);
  return 'state' in found ? undefined : found.routing();
}

function foreignClass(ingress: Ingress, classes: readonly IngressClass[]): IngressExplanation {
  const annotated = ingress.metadata.annotations?.[classAnnotation];
  const className = classNameOf(ingress);
  const found = classes.find(({ metadata }) => metadata.name === className);

  let why = className
    ? `IngressClass ${className} does not exist`
    : 'it has no ingressClassName, and there is no default IngressClass';
  if (found) why = `its IngressClass ${className} belongs to the controller ${found.spec?.controller}, not to Kontiki`;
  if (annotated) why += `; it is set by the annotation ${classAnnotation}`;

  const fix = remedy(
    'use-ingress-class',
    `set its ${annotated ? 'annotation' : 'ingressClassName'} to an IngressClass that Kontiki serves`,
  );
  const causes = found || hasAddress(ingress) ? [] : [cause('ingress-not-served', why, fix)];
  return { state: 'not served here', isServed: false, why: [why], fixes: [fix], causes };
}

const hasAddress = ({ status }: Ingress): boolean => Boolean(status?.loadBalancer?.ingress?.length);

function unclaimed(ingress: Ingress, nowMs: number): Cause[] {
  if (hasAddress(ingress) || nowMs - Date.parse(ingress.metadata.creationTimestamp ?? '') < addressMs) return [];
  const className = classNameOf(ingress);
  const which = className ? `the IngressClass ${className}` : 'a default IngressClass';
  return [
    cause(
      'ingress-not-served',
      'no ingress controller has given it an address',
      `ask an administrator whether ${which} exists and is served`,
    ),
  ];
}

/** Why a class's dedicated address does not respond. */
async function addressCause(ingress: Ingress, own: IngressClass | undefined, sources: Sources): Promise<Cause | undefined> {
  if (!own || !annotatedRequest(own) || sources.isDisabled('ingress')) return undefined;
  const services = await sources.list(r.services, { namespace: addressServiceName(own).namespace });
  const nodes = await sources.list(r.nodes);
  if (!services || !nodes) return undefined;

  const findService = (_: string, name: string) => services.find(({ metadata }) => metadata.name === name);
  const service = addressServiceOf(own, findService);
  const needed = ingress.spec?.tls?.length ? '443/tcp' : '80/tcp';
  const [unreachable] = service ? (await addressFindings(service, sources, [needed])).causes : [];
  if (unreachable) return unreachable;

  const { addresses, problem } = addressStatus(own, findService, nodes);
  const fix = addresses.length > 0 ? "see the nodes' Events: kubectl describe nodes" : addressFix;
  return (
    problem &&
    cause('address-not-assigned', `its IngressClass ${own.metadata.name} has no working address: ${problem.message}`, fix)
  );
}

/** Returns an explanation if the rules cannot be checked. */
async function inspectRules(
  ingress: Ingress,
  neighbours: readonly Ingress[],
  sources: Sources,
): Promise<
  IngressExplanation | { classes: IngressClass[]; services: Service[]; problems: KnownProblems; routing: () => Routing }
> {
  const namespace = ingress.metadata.namespace ?? '';
  const readClasses = await sources.list(r.ingressClasses);
  if (readClasses && !isServed(ingress, readClasses)) return foreignClass(ingress, readClasses);

  const unreachable = await addressCause(ingress, ownClassOf(ingress, readClasses ?? []), sources);
  if (unreachable) return { ...causedBy('not served', unreachable), isServed: false };

  const events = hasAddress(ingress) ? [] : await sources.events(ingress);
  // Only the Event shows a caller who may not read classes that this class is Kontiki's.
  const reported = events.find(({ reason }) => reason === 'ClassNotServed')?.message;
  const unserved = readClasses && sources.isDisabled('ingress') ? disabledText('ingress') : reported;
  if (unserved) {
    const fix = 'change that setting, or use another class: kubectl get ingressclasses';
    return { ...causedBy('not served here', cause('ingress-not-served', unserved, fix)), isServed: false };
  }

  const classes = readClasses ?? [];
  const services = await sources.list(r.services, { namespace });
  if (!services)
    return { state: 'possibly not served', isServed: false, why: ['you have no permission to read Services'], fixes: [] };
  const hasCustomErrors = routeOptionsOf(ingress).customErrors !== undefined;
  const ofSystem = hasCustomErrors ? await sources.list(r.services, { namespace: errorService.namespace }) : [];
  // A caller who may not read that namespace cannot tell whether the Service is missing.
  const assumed = { metadata: errorService, spec: { ports: [{ port: 80 }] } } as Service;
  const readable = [...services, ...(ofSystem ?? [assumed])];
  const listedService = (serviceNamespace: string, name: string) =>
    readable.find(({ metadata }) => metadata.namespace === serviceNamespace && metadata.name === name);

  const traefik = await traefikOf(sources, traefikNeedsOf(ingress));
  const kong = await kongOf(sources, classes);
  const unread =
    referencesTraefikObjects(ingress) && !traefik
      ? 'Middlewares or TLSOptions'
      : pluginsOf(ingress).length > 0 && !kong
        ? 'KongPlugins'
        : '';
  if (unread) {
    const why = [`its annotations reference ${unread}, which you have no permission to read`];
    return { state: 'possibly not served', isServed: false, why, fixes: [] };
  }

  const referred = { ...(traefik && { traefik }), ...(kong && { kong }) };
  const callsOf = (findService: FindService) => callsOfIngress(ingress, findService, referred);
  const calls = await checkCalls(ingress, listedService, callsOf, sources);
  const serviceOf = calls.find;
  const keys = [ingress, ...neighbours].flatMap((one) => secretsOf(one, referred, serviceOf));
  const secrets = await readSecrets(keys, sources);
  const rivals = neighbours.filter((one) => !readClasses || sharesAddress(one, ingress, readClasses));
  const found = problemsOf(ingress, rivals, secrets.find, serviceOf, referred);
  const known = await problemsWithOrders(ingress, ownClassOf(ingress, classes), found, secrets, sources);

  const more = [
    ...certificateCauses(ingress, secrets.find, sources.nowMs),
    ...(readClasses ? [] : unclaimed(ingress, sources.nowMs)),
  ];
  const checked = withCauses(withCheckedCalls(known, calls), more);
  const problems = { ...checked, notes: chainNotes(ingress, secrets.find) };
  return { classes, services, problems, routing: () => routingOf([ingress], secrets.find, serviceOf, referred) };
}

export async function explainIngress(ingress: Ingress, sources: Sources): Promise<IngressExplanation> {
  const namespace = ingress.metadata.namespace ?? '';
  const neighbours = (await sources.list(r.ingresses, { namespace }))?.filter((one) => one.metadata.uid !== ingress.metadata.uid);
  const rules = await inspectRules(ingress, neighbours ?? [], sources);
  if ('state' in rules) return rules;

  const { classes, services } = rules;
  const borrowing = borrowingHosts(ingress);
  const lenders = borrowing.length > 0 ? ((await sources.list(r.ingresses)) ?? neighbours ?? []) : [];
  const notes = [...(rules.problems.notes ?? []), ...uncoveredNotes(borrowing, lenders)];
  const problems = withCauses({ ...rules.problems, notes }, routedCausesOf(ownClassOf(ingress, classes), sources));
  const paths = (ingress.spec?.rules ?? []).flatMap(({ http }) => http?.paths ?? []);
  const backends = [...paths.map(({ backend }) => backend), ingress.spec?.defaultBackend].flatMap((backend) => {
    const { name, port: wanted = {} } = backend?.service ?? {};
    const service = services.find(({ metadata }) => metadata.name === name);
    const port = service?.spec?.ports?.find((each) => (wanted.name ? each.name === wanted.name : each.port === wanted.number));
    return service && port ? [{ service, port }] : [];
  });
  const unique = new Map(backends.map((backend) => [`${backend.service.metadata.name}:${backend.port.port}`, backend]));
  const checked = await Promise.all(
    [...unique.values()].map(async ({ service, port }) => ({
      name: service.metadata.name,
      missing: await missingBackends(service, sources, port),
    })),
  );
  const lacking = checked.flatMap(({ name, missing }) => (missing ? [{ name, ...missing }] : []));
  const failing = lacking.filter(({ isIdle }) => !isIdle);
  const idle = lacking.flatMap(({ name, isIdle, why }) => (isIdle ? `clients of Service ${name} get HTTP 503: ${why[0]}` : []));
  const taken = await ingressPortsMissing(ingress, classes, sources);
  const dead = failing.map(({ name, isPortDead, state, why }) => ({
    service: name,
    why: `Service ${name} ${isPortDead ? state : `has ${state}`}, so its clients get HTTP 503: ${why[0]}`,
  }));
  const why = [...problems.why, ...taken, ...dead.map((one) => one.why)];
  if (why.length > 0) {
    const fixes = [
      ...problems.fixes,
      ...failing.flatMap((each) => each.fixes),
      ...(taken.length > 0 ? ['free the port on those nodes'] : []),
    ];
    const ofServices = { ...problems.ofServices };
    for (const [service, reasons] of Object.entries(groupedByService(dead))) {
      ofServices[service] = [...(ofServices[service] ?? []), ...reasons];
    }
    const state = 'not fully served';
    return {
      ...joinDiagnoses([problems, ...failing]),
      state,
      isServed: false,
      ofServices,
      why: [...why, ...idle, ...problems.open],
      fixes: [...new Set(fixes)],
    };
  }
  const addresses = (ingress.status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) => ip ?? []);
  const silent = await Promise.all(
    [...unique.values()].map(async ({ service, port }) =>
      silentPorts(service, await slicesOf(namespace, service.metadata.name, sources), sources, port),
    ),
  );
  const isClosed = silent.some(({ closed }) => closed);
  const doubts = await offSubnetDoubts(addresses, sources);
  const isDoubtful = problems.isPerhapsClosed || doubts.length > 0;
  const working = idle.length > 0 ? 'idle' : 'served';
  return {
    state: isClosed ? 'not fully served' : isDoubtful ? 'possibly not served' : working,
    isServed: !isClosed && !isDoubtful,
    why: [
      ...idle,
      ...problems.open,
      ...doubts,
      addresses.length > 0 ? `it accepts requests at ${listed(addresses)}` : 'it has no address yet',
      ...silent.flatMap(({ why }) => why),
    ],
    fixes: [...new Set(silent.flatMap(({ fixes }) => fixes))],
    ...joinDiagnoses([problems, ...silent]),
  };
}
