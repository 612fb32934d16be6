/** The NetworkPolicies that keep the proxy from a route's auth server, error pages or backend, and the policy that would allow it. */
import { isIP } from 'node:net';
import { type Advice, commandRemedy } from '../../machinery/diagnosis/advice.ts';
import * as r from '../../machinery/resources/resources.ts';
import type { Call, ListedReach, Refusal } from '../../network/index.ts';
import type { FindService } from '../../routing/finders.ts';
import type { Cause } from '../explanation.ts';
import type { Sources } from '../sources.ts';
import { effects, hostNameOf } from './called-services.ts';

type Blocked = Cause<Advice> & { fix: Advice };

/** Of a route with more, only the first are judged. */
const callsMax = 100;

/** `callsOf` gets the Services of all namespaces, as the proxy does. */
export async function blockedCallCauses(callsOf: (findService: FindService) => Call[], sources: Sources): Promise<Blocked[]> {
  const listed = sources.proxyReach();
  if (!listed) return [];

  const calls = [...new Map(callsOf(listed.findService).map((call) => [JSON.stringify(call), call])).values()];
  const causes: Blocked[] = [];
  for (const call of calls.slice(0, callsMax)) {
    const name = hostNameOf(call);
    const addresses = name ? await sources.resolve(name) : undefined;
    if (name && !addresses) continue;

    const refusals = listed.reach.refusals(call, addresses);
    const refusal = refusals.find(({ directions, isNamedPod }) => directions.length > 0 || isNamedPod);
    if (refusal) causes.push(...(await causesOf(call, refusal, listed, sources)));
  }
  return causes;
}

/** A rule without the server's labels and port would open its whole namespace. */
const askAdministrator =
  "ask an administrator to run this `kontiki why`, which shows them a new NetworkPolicy for only that server's pods and port";

/** These change with each rollout. */
const revisionLabels = ['pod-template-hash', 'controller-revision-hash'];

const namespaceNamed = (name: string) => ({ namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': name } } });

async function causesOf(call: Call, refusal: Refusal, { reach }: ListedReach, sources: Sources): Promise<Blocked[]> {
  const { purpose, caller, to } = call;
  const { directions, pod, service, ip, port } = refusal;
  const target = `its ${purpose} ${'service' in to ? `${to.namespace}/${to.service}` : to.name}:${to.port}`;

  // The route shows the caller only what it names. Its Service may lead to a pod of any namespace.
  const home = (pod ?? service)?.metadata.namespace ?? caller;
  const isShown = await sources.mayList(pod ? r.pods : r.endpointSlices, home);

  const selector = service?.metadata.namespace === home ? service?.spec?.selector : undefined;
  const labels = Object.entries(selector ?? pod?.metadata.labels ?? {});
  const podSelector = { matchLabels: Object.fromEntries(labels.filter(([key]) => !revisionLabels.includes(key))) };
  const ports = [{ port }];
  const blocked = (why: string, fix: Advice): Blocked => ({ code: 'policy-blocks', why: `${why}, so ${effects[purpose]}`, fix });

  function ofIngress(): Blocked {
    const from = [namespaceNamed(caller)];
    const why = `the NetworkPolicies of ${target} do not admit namespace ${caller}`;
    const text = `admit namespace ${caller} to it`;
    if (!isShown) return blocked(why, askAdministrator);
    return blocked(why, policyFix(text, home, `from-${caller}`, { podSelector, ingress: [{ from, ports }] }));
  }

  function ofEgress(): Blocked {
    const why = `the egress NetworkPolicies of namespace ${caller} do not allow ${target}`;
    if (!isShown) return blocked(why, askAdministrator);

    const block = { ipBlock: { cidr: ip ? `${ip}/${isIP(ip) === 6 ? 128 : 32}` : '0.0.0.0/0' } };
    const rule = { to: [pod ? { ...namespaceNamed(home), podSelector } : block], ports };
    // With another selector, the new policy would isolate further pods.
    const spec = { podSelector: reach.egressPolicyOf(caller)?.spec?.podSelector ?? {}, egress: [rule] };
    return blocked(why, policyFix(`allow namespace ${caller} to reach it`, caller, `to-${pod ? home : 'outside'}`, spec));
  }

  if (refusal.isNamedPod) return [blocked(`the name of ${target} resolves to the address of a pod`, 'name its Service instead')];
  return directions.map((direction) => (direction === 'ingress' ? ofIngress() : ofEgress()));
}

/** The API completes the name, so that the policy replaces no other. */
function policyFix(
  text: string,
  namespace: string,
  name: string,
  rules: { podSelector: object; ingress?: object[]; egress?: object[] },
): Advice {
  const spec = { ...rules, policyTypes: [rules.egress ? 'Egress' : 'Ingress'] };
  const metadata = { generateName: `${name}-`, namespace };
  const policy = JSON.stringify({ apiVersion: 'networking.k8s.io/v1', kind: 'NetworkPolicy', metadata, spec });
  return commandRemedy('allow-traffic', text, `echo '${policy.replaceAll("'", '\\u0027')}' | kubectl create -f -`);
}
