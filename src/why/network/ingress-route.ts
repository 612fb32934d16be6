/** Explains why a Traefik IngressRoute does not route traffic. */

import * as r from '../../machinery/resources/resources.ts';
import { callsOfIngressRoute } from '../../network/index.ts';
import type { FindService } from '../../routing/finders.ts';
import { ownClassOfRoute } from '../../routing/ingress/traefik-classes.ts';
import type { RoutedBackend } from '../../routing/model.ts';
import { secretsOfRoutes, traefikRouting } from '../../routing/traefik/routing.ts';
import type { IngressRoute } from '../../routing/traefik/types.ts';
import type { Explanation } from '../explanation.ts';
import { joinDiagnoses } from '../explanation.ts';
import type { Sources } from '../sources.ts';
import { routedCausesOf } from './addresses.ts';
import { missingBackends } from './backends.ts';
import { checkCalls, withCheckedCalls } from './called-services.ts';
import { problemsWithOrders } from './certificate-orders.ts';
import { routedCertificateCauses } from './certificates.ts';
import { traefikOf } from './referred-objects.ts';
import { readSecrets, withCauses } from './routing-problems.ts';

const unexamined = (state: string, why: string, fixes: string[] = []): Explanation => ({ state, why: [why], fixes });

/** Returns an explanation if the rules cannot be checked. */
async function inspectRules(route: IngressRoute, sources: Sources) {
  const namespace = route.metadata.namespace ?? '';
  const classes = await sources.list(r.ingressClasses);
  if (classes && !ownClassOfRoute(route, classes)) {
    const fixes = ['set its kubernetes.io/ingress.class annotation to a class that Kontiki serves: kubectl get ingressclasses'];
    return unexamined('not served here', 'it belongs to Traefik or another ingress class', fixes);
  }

  const traefik = await traefikOf(sources, { own: namespace, namesOptions: Boolean(route.spec?.tls?.options?.name) });
  if (!traefik) return unexamined('possibly not served', 'you have no permission to read its Middlewares or its TLSOption');
  const view = { ...traefik, routes: [route] };
  const services = await sources.list(r.services, { namespace });
  if (!services) return unexamined('possibly not served', 'you have no permission to read Services');

  const ownService = (serviceNamespace: string, name: string) =>
    serviceNamespace === namespace ? services.find(({ metadata }) => metadata.name === name) : undefined;
  const callsOf = (findService: FindService) => callsOfIngressRoute(route, findService, traefik);
  const calls = await checkCalls(route, ownService, callsOf, sources);
  const serviceOf = calls.find;
  const secrets = await readSecrets(secretsOfRoutes(view), sources);
  const routing = traefikRouting(view, secrets.find, serviceOf);
  const secretName = route.spec?.tls?.secretName ?? '';
  const invalid = routing.certificates.flatMap((one) =>
    routedCertificateCauses(one, secretName, secrets.find(namespace, secretName), sources.nowMs),
  );

  const ownClass = ownClassOfRoute(route, classes ?? []);
  const known = await problemsWithOrders(route, ownClass, routing.problems, secrets, sources);
  const problems = withCauses(withCheckedCalls(known, calls), invalid);

  const harmless = routing.problems.filter(({ reason }) => reason === 'FieldIgnored').map(({ message }) => message);
  return {
    classes,
    serviceOf,
    backends: routing.backends,
    problems,
    mistakes: problems.why.filter((message) => !harmless.includes(message)),
  };
}

/** Empty if the rules cannot be checked. */
export async function backendsOfIngressRoute(route: IngressRoute, sources: Sources): Promise<RoutedBackend[]> {
  const rules = await inspectRules(route, sources);
  return 'mistakes' in rules ? rules.backends : [];
}

/** What is wrong with the route itself, apart from its Services' pods. */
export async function ingressRouteMistakes(route: IngressRoute, sources: Sources): Promise<string[]> {
  const rules = await inspectRules(route, sources);
  return 'mistakes' in rules ? rules.mistakes : [];
}

export async function explainIngressRoute(route: IngressRoute, sources: Sources): Promise<Explanation> {
  const rules = await inspectRules(route, sources);
  if (!('mistakes' in rules)) return rules;

  const { classes, serviceOf } = rules;
  const problems = withCauses(rules.problems, routedCausesOf(ownClassOfRoute(route, classes ?? []), sources));
  const namespace = route.metadata.namespace ?? '';
  const wanted = (route.spec?.routes ?? []).flatMap(({ services = [] }) => services);
  const checked = await Promise.all(
    wanted.map(async ({ name, port }) => {
      const service = serviceOf(namespace, name);
      const found = service?.spec?.ports?.find((one) => one.port === Number(port) || one.name === port);
      const missing = service && found && (await missingBackends(service, sources, found));
      return missing ? [{ name, ...missing }] : [];
    }),
  );
  const failing = checked.flat();
  const why = [...problems.why, ...failing.map(({ name, why }) => `clients of Service ${name} get HTTP 503: ${why[0]}`)];
  if (why.length > 0) {
    const fixes = [...problems.fixes, ...failing.flatMap(({ fixes }) => fixes)];
    return {
      ...joinDiagnoses([problems, ...failing]),
      state: problems.why.length === 0 && failing.every(({ isIdle }) => isIdle) ? 'idle' : 'partly served',
      why: [...why, ...problems.open],
      fixes: [...new Set(fixes)],
    };
  }
  const names = [...new Set(wanted.map(({ name }) => name))].join(', ');
  return {
    state: problems.isPerhapsClosed || !classes ? 'possibly not served' : 'served',
    why: [...problems.open, `requests go to ${names || 'no service'}`],
    fixes: [],
    unchecked: classes ? undefined : ['its class (needs list on ingressclasses)'],
  };
}
