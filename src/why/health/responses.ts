/** Responses that are no recent failures. Working sites send them too, and the proxy counts only their class, so alone they are no cause. */
import type { BackendCounters } from '../../machinery/diagnosis/counters.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { namedPort } from '../../machinery/pods/named-port.ts';
import * as r from '../../machinery/resources/resources.ts';
import { counted } from '../../machinery/values/words.ts';
import { denies } from '../../routing/access.ts';
import type { RoutedBackend, Routing } from '../../routing/model.ts';
import { type Cause, cause, type Diagnosis } from '../explanation.ts';
import { backendPods } from '../selected-pods.ts';
import type { Sources } from '../sources.ts';
import { nginx, protocolFix, type Traffic } from './requests.ts';

export async function responseFindings(counters: BackendCounters, routing: Routing, sources: Sources): Promise<Diagnosis> {
  const { name, service, responses, failures, usesTls } = counters;
  const { redirects, clientErrors, serverErrors } = responses;
  const backend = routing.backends.find((one) => one.name === name);
  // Requests before the first pod was ready got HTTP 503.
  const all = responses.all - serverErrors;
  if (all === 0) {
    const notes = [
      `${serverErrors} of ${counted(serverErrors, 'request')} for Service ${service} got HTTP 5xx since the proxy's last reload`,
    ];
    return { health: 'unknown', notes, unchecked: ['whether a request succeeds now'] };
  }
  if (!backend || respondsItself(backend) || Object.keys(failures).length > 0) return {};

  const mismatch = redirects + clientErrors === all && !usesTls && (await plainToTls(backend, sources));
  if (mismatch) return { causes: [mismatch] };

  if (redirects === all) {
    const loop = 'if that is a loop, make the program trust X-Forwarded-Proto, since TLS ends at the proxy';
    const notes = [`Service ${service} has redirected ${all} of ${counted(all, 'request')}; ${loop}`];
    return { health: 'unknown', notes, unchecked: ['where its redirects lead'] };
  }
  if (clientErrors < all / 2) return {};

  const seen = `Service ${service} has responded to ${clientErrors} of ${counted(all, 'request')} with HTTP 4xx`;
  const prefix = routing.routes.find(({ backend, path }) => backend === name && path.length > 1)?.path;
  const isRewritten = backend.rewrite || backend.backendOptions.paths?.length;
  if (clientErrors < all || (!prefix && !isRewritten)) return { notes: [seen] };

  const paths = isRewritten ? 'the route rewrites their paths' : `it gets their paths with the prefix ${prefix}`;
  const hint = `if they are 404s, rewrite the paths to those that the program serves (${nginx}/rewrite-target)`;
  return { health: 'unknown', notes: [`${seen}; ${paths}; ${hint}`], unchecked: ['whether the program serves these paths'] };
}

/** The counters include the proxy's own responses, which the Service never saw. */
const respondsItself = ({ backendOptions }: RoutedBackend): boolean =>
  denies(backendOptions) || Boolean(backendOptions.answer || backendOptions.redirects || backendOptions.rates?.length);

/** Only a response shows that an auth server outside the cluster works. */
export function untriedAuthServers(backends: readonly RoutedBackend[], traffic: Traffic): Diagnosis {
  const tried = traffic.backends.filter(({ responses }) => responses.all > responses.serverErrors);
  const unchecked = backends.flatMap(({ name, backendOptions: { signIn } }) =>
    signIn && 'name' in signIn.server.at && !tried.some((one) => one.name === name)
      ? `whether its auth server ${signIn.server.host} responds`
      : [],
  );
  return unchecked.length > 0 ? { health: 'unknown', unchecked } : {};
}

/** Many TLS servers respond to plain HTTP with 400, or redirect it. */
async function plainToTls({ namespace, service: name, port }: RoutedBackend, sources: Sources): Promise<Cause | undefined> {
  const service = await sources.find(r.services, namespace, name);
  const used = service?.spec?.ports?.find((one) => one.name === port || one.port === port);
  const pod = service && (await backendPods(service, sources))?.find(isReady);
  if (!used || !pod) return undefined;

  const { targetPort = used.port } = used;
  const number = typeof targetPort === 'string' ? namedPort(pod, targetPort, 'TCP') : Number(targetPort);
  if (!number || !(await sources.nodeEvidence.speaksTls(pod, number))) return undefined;

  const why = `the pods of Service ${name} expect HTTPS on port ${number}, but the route sends plain HTTP, and no request has succeeded`;
  return cause('backend-protocol', why, protocolFix);
}
