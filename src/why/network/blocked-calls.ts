/** The NetworkPolicies that keep the proxy from a route's auth server, error pages or backend, and the policy that would allow it. */
import { isIP } from 'node:net';
import { type Advice, commandRemedy } from '../../machinery/diagnosis/advice.ts';
import * as r from '../../machinery/resources/resources.ts';
import type { Call, ListedReach, Refusal } from '../../network/index.ts';
import type { Cause } from '../explanation.ts';
import type { Sources } from '../sources.ts';
import { effects, hostNameOf, targetText } from './call-words.ts';

type Blocked = Cause<Advice> & { fix: Advice };

/** Of a route with more, only the first are judged. */
const callsMax = 100;

/**
 * `calls` must name only what the user may see. A verdict would tell what exists at the target, so a call that may lead to a namespace
 * which the user may not read is not judged.
 */
export async function blockedCalls(
  routeNamespace: string,
  calls: readonly Call[],
  sources: Sources,
): Promise<{ causes: Blocked[]; unjudged: Call[] }> {
  const causes: Blocked[] = [];
  const unjudged: Call[] = [];
  const listed = sources.proxyReach();
  if (!listed) return { causes, unjudged };

  const rights = new Map<string | undefined, Promise<boolean>>([[routeNamespace, Promise.resolve(true)]]);
  const maySee = (namespace?: string) => rights.getOrInsertComputed(namespace, () => sources.mayList(r.services, namespace));

  const distinct = [...new Map(calls.map((call) => [JSON.stringify(call), call])).values()];
  for (const call of distinct.slice(0, callsMax)) {
    const name = hostNameOf(call);
    const addresses = name ? await sources.resolve(name) : undefined;
    if (name && !addresses) continue;

    if ((await Promise.all(listed.reach.namespacesOf(call, addresses).map(maySee))).includes(false)) {
      unjudged.push(call);
      continue;
    }

    const refusals = listed.reach.refusals(call, addresses);
    const refusal = refusals.find(({ directions, isNamedPod }) => directions.length > 0 || isNamedPod);
    if (refusal) causes.push(...(await causesOf(call, refusal, listed, sources)));
  }
  return { causes, unjudged };
}

/** A rule without the server's labels and port would open its whole namespace. */
const askAdministrator =
  "ask an administrator to run this `kontiki why`, which shows them a new NetworkPolicy for only that server's pods and port";

/** These change with each rollout. */
const revisionLabels = ['pod-template-hash', 'controller-revision-hash'];

const namespaceNamed = (name: string) => ({ namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': name } } });

async function causesOf(call: Call, refusal: Refusal, { reach }: ListedReach, sources: Sources): Promise<Blocked[]> {
  const { purpose, caller } = call;
  const { directions, pod, service, ip, port } = refusal;
  const target = targetText(call);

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
