/** Decides and checks what `kontiki setup addresses` changes. */
import type { IngressClass } from '../../machinery/kinds/kind-types.ts';
import { AddressPool } from '../../machinery/network/address-pool.ts';
import type { Reach, ReachIo } from '../../machinery/network/address-reach.ts';
import { addressAnnotation, addressesOf } from '../../machinery/network/address-requests.ts';
import { addressesOfNode } from '../../machinery/network/balanced-nodes.ts';
import {
  type ExternalAddresses,
  externalAddressesAnnotation,
  externalAddressesOf,
  hostOf,
} from '../../machinery/network/external-addresses.ts';
import * as r from '../../machinery/resources/resources.ts';
import { addressProblemText } from '../../machinery/settings/address-problem.ts';
import { listed } from '../../machinery/values/words.ts';
import { addressServiceName, annotatedRequest } from '../../routing/dedicated-addresses.ts';
import { ingressController, isDefaultIngressClass } from '../../routing/ingress/classes.ts';
import type { Api } from '../client/api-access.ts';
import { callApi } from '../client/cluster-call.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { apply, type Change, readSettings, type Settings, type SetupOptions, settingsChange } from './changes.ts';
import {
  checkedApi,
  checkedIngress,
  isExternal,
  type Observer,
  observerOf,
  routedHint,
  withApiAddress,
  withIngressAddress,
} from './external-addresses.ts';

export interface AddressOptions extends SetupOptions {
  api?: string;
  ingress?: string;
  pool?: string;
  loadBalancer?: true;
}

/** An address that the nodes themselves announce on their network. */
interface Virtual {
  type: 'virtual';
  ip: string;
}

/** A name or address that something else, such as a router or a load balancer, leads to the nodes. */
interface External {
  type: 'external';
  reach: Reach;
}

export interface Step {
  change: Change;
  undo: Change;
}

export interface AddressPlan {
  api: Virtual | External | undefined;
  ingress: (Virtual & { owner: IngressClass }) | External | undefined;
  steps: Step[];
  /** The external address that new kubeconfigs have after the change. */
  kubeconfigHost: string | undefined;
  /** The ranges of the pool besides `--pool`. */
  otherRanges: string[];
  /** Made on first use, since it needs more permissions than a virtual IP does. */
  observer(): Promise<Observer>;
}

/** Further addresses of a new range are probed only when a Service gets them. */
const probedMax = 256;

/** Changes nothing. Throws if an address cannot work, or if the API would refuse a step. */
export async function planAddresses(api: Api, options: AddressOptions, io: ReachIo): Promise<AddressPlan> {
  const [apiHost, ingressHost] = [hostIn('--api', options.api), hostIn('--ingress', options.ingress)];
  const isBalanced = options.loadBalancer === true;
  if (!apiHost && !ingressHost) throw usageError('pass --api, --ingress or both');

  const owner = ingressHost ? await builtInClass(api) : undefined;
  const settings = await readSettings(api);
  const currentVip = settings.spec?.api?.sharedAddress;
  const ranges = settings.spec?.loadBalancer?.addresses ?? [];
  const pool = new AddressPool(options.pool ? [...ranges, options.pool] : ranges);
  let observed: Promise<Observer> | undefined;
  const observer = () => (observed ??= observerOf(api, currentVip, io));
  const isVirtual = async (host: string) => host === currentVip || pool.has(host) || !(await isExternal(host, observer));

  const planApi = async (host: string): Promise<AddressPlan['api']> => {
    if (await isVirtual(host)) return { type: 'virtual', ip: host };
    return { type: 'external', reach: await checkedApi(host, await observer()) };
  };
  const planIngress = async (host: string, owner: IngressClass): Promise<AddressPlan['ingress']> => {
    if (!isBalanced && (await isVirtual(host))) return { type: 'virtual', ip: host, owner };
    requireOnNodes(owner);
    return { type: 'external', reach: await checkedIngress(host, isBalanced, await observer()) };
  };
  const planned = {
    api: apiHost ? await planApi(apiHost) : undefined,
    ingress: ingressHost && owner ? await planIngress(ingressHost, owner) : undefined,
  };

  const external = changedExternal(settings, planned, isBalanced);
  const [apiIp, ingressIp] = [virtualIpOf(planned.api), virtualIpOf(planned.ingress)];
  // The class goes first, so that no Service takes its address from the new pool.
  const steps = [
    ...(owner && ingressIp ? [classStep(owner, ingressIp)] : []),
    ...settingsSteps(settings, { apiIp, ingressIp, pool: options.pool }, external),
  ];
  for (const { change } of steps) await apply(api, change, true);
  await requireUsable(api, options.pool, owner, ingressIp);

  const kubeconfigHost = (external ?? externalAddressesOf(settings)).api?.[0];
  return { ...planned, steps, kubeconfigHost, otherRanges: ranges.filter((range) => range !== options.pool), observer };
}

const virtualIpOf = (address: Virtual | External | undefined) => (address?.type === 'virtual' ? address.ip : undefined);

/** Undefined if the cluster's external addresses stay as they are. */
function changedExternal(
  settings: Settings,
  { api, ingress }: Pick<AddressPlan, 'api' | 'ingress'>,
  isBalanced: boolean,
): ExternalAddresses | undefined {
  const current = externalAddressesOf(settings);
  const withApi = api?.type === 'external' ? withApiAddress(current, api.reach.host) : undefined;
  return ingress?.type === 'external' ? withIngressAddress(withApi ?? current, ingress.reach, isBalanced) : withApi;
}

function requireOnNodes(owner: IngressClass): void {
  const request = annotatedRequest(owner);
  if (request === undefined) return;

  const { name } = owner.metadata;
  const fix = `to serve it on the nodes' addresses again: kubectl annotate ingressclass ${name} ${addressAnnotation}-`;
  throw usageError(`IngressClass ${name} is served only on its own address (${request}); ${fix}`);
}

/** The API accepts any pool, since a router may lead it to the nodes. Here that is more likely a typo, which takes the sites down. */
async function requireUsable(api: Api, pool: string | undefined, owner?: IngressClass, ingressIp?: string): Promise<void> {
  const added = new AddressPool([ingressIp, pool].filter((one) => one !== undefined));
  if (added.isEmpty) return;
  const refusal = (ip: string, why: string) =>
    usageError(`${ip === ingressIp ? `--ingress ${ip}` : `--pool ${pool}: ${ip}`} ${why}\nNothing was changed.`);

  for (const node of (await api.client.list(r.nodes)).items) {
    const ip = addressesOfNode(node).find((one) => added.has(one));
    if (ip) throw refusal(ip, addressProblemText({ type: 'own', node: node.metadata.name }));
  }

  const { items: services } = await api.client.list(r.services);
  if (owner && ingressIp) {
    const { namespace, name } = addressServiceName(owner);
    const holders = services.filter((one) => addressesOf(one).includes(ingressIp));
    const names = holders.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
    if (names.length > 0 && !names.includes(`${namespace}/${name}`))
      throw refusal(ingressIp, `is in use by Service ${listed(names)}: choose another address of the pool`);
  }

  // The nodes themselves answer for the addresses of Services.
  const held = new Set(services.flatMap(addressesOf));
  const ips = added.sample(probedMax).filter((ip) => !held.has(ip));
  const { unusable } = await callApi(api, 'POST /addresses/check', [{ ips }]);
  if (!unusable) return;

  const { ip, problem } = unusable;
  const annotate = owner
    ? `; then: kubectl annotate --overwrite ingressclass ${owner.metadata.name} ${addressAnnotation}=IP`
    : '';
  const onPurpose = `\n${routedHint}\nIf a router leads it to all nodes, or other nodes are in its subnet, add it to loadBalancer.addresses: kubectl edit clustersettings${annotate}`;
  throw refusal(ip, `${addressProblemText(problem)}${problem.type === 'elsewhere' ? onPurpose : ''}`);
}

function hostIn(flag: string, text: string | undefined): string | undefined {
  if (text === undefined) return undefined;

  const host = hostOf(text);
  if (!host) throw usageError(`${flag} must be an IP address or a DNS name, without a scheme or port, not "${text}"`);
  return host;
}

async function builtInClass({ client }: Api): Promise<IngressClass> {
  const own = (await client.list(r.ingressClasses)).items.filter(({ spec }) => spec?.controller === ingressController);
  const found = own.length === 1 ? own[0] : own.find(isDefaultIngressClass);
  if (found) return found;
  throw commandFailed(
    `no built-in IngressClass is the default; choose one: kubectl annotate ingressclass NAME ${addressAnnotation}=IP`,
  );
}

function classStep({ metadata: { name, annotations } }: IngressClass, ip: string): Step {
  const changeTo = (value: string | null): Change => ({
    resource: r.ingressClasses,
    name,
    annotations: { [addressAnnotation]: value },
    spec: { controller: ingressController },
  });
  return { change: changeTo(ip), undo: changeTo(annotations?.[addressAnnotation] ?? null) };
}

function settingsSteps(
  settings: Settings,
  { apiIp, ingressIp, pool }: Record<string, string | undefined>,
  external: ExternalAddresses | undefined,
): Step[] {
  const { api, loadBalancer } = settings.spec ?? {};
  const ranges = loadBalancer?.addresses ?? [];
  const addresses = [...new Set([...ranges, ...(pool === undefined ? [] : [pool])])];
  if (ingressIp && !new AddressPool(addresses).has(ingressIp))
    throw usageError(
      `${ingressIp} is not in the load balancer's pool: pass unused addresses that include it as --pool FIRST-LAST\n${routedHint}`,
    );
  if (!apiIp && pool === undefined && !external) return [];

  const specOf = (sharedAddress: string | null | undefined, addresses: readonly string[]) => ({
    ...(apiIp && { api: { sharedAddress } }),
    ...(pool !== undefined && { loadBalancer: { addresses } }),
  });
  const annotated = (value: string | null) => external && { annotations: { [externalAddressesAnnotation]: value } };
  const change = { ...settingsChange(settings, specOf(apiIp, addresses)), ...annotated(JSON.stringify(external)) };
  const before = annotated(settings.metadata.annotations?.[externalAddressesAnnotation] ?? null);
  return [
    { change, undo: { ...change, ...before, resourceVersion: undefined, spec: specOf(api?.sharedAddress ?? null, ranges) } },
  ];
}
