/** The DNS names and IP addresses that something outside the cluster leads to its nodes (ADR 127). Pure. */
import * as shape from '../../lib/files/shape.ts';
import { canonicalIp } from '../../lib/net/addresses.ts';
import type { KubeObject } from '../kinds/types.ts';
import { jsonIn } from '../objects/annotation-json.ts';

/** ExternalAddresses in JSON. It is an annotation of ClusterSettings. */
export const externalAddressesAnnotation = 'kontiki.io/external-addresses';

export interface ExternalAddresses {
  /** The first goes into new kubeconfigs. The former ones stay in the certificate, for the kubeconfigs that have them. */
  api?: readonly string[] | undefined;
  ingress?: string | undefined;
  /** The user has said that `ingress` is a load balancer's. */
  isBalanced?: boolean | undefined;
  /** The node behind each address of the Ingresses that leads to only one, by IP address. */
  routed?: Record<string, string> | undefined;
}

/** An older name leaves the certificate. */
export const apiNamesMax = 8;

const externalShape = shape.object({
  api: shape.optional(shape.list(shape.string)),
  ingress: shape.optional(shape.string),
  isBalanced: shape.optional(shape.boolean),
  routed: shape.optional(shape.map(shape.string)),
});

/** The last label has a letter, so a mistyped IP address is none. */
const dnsName = /^(?=.{1,253}$)([a-z0-9-]{1,63}\.)*[a-z][a-z0-9-]{0,62}$/;

/** The canonical form of an IP address or a DNS name. Undefined for other text. */
export function hostOf(text: string): string | undefined {
  const name = text.toLowerCase().replace(/\.$/, '');
  return canonicalIp(text) ?? (dnsName.test(name) ? name : undefined);
}

/** Leaves out what an edit has made invalid, since the names go into certificates and URLs. */
export function externalAddressesOf(settings: Pick<KubeObject, 'metadata'> | undefined): ExternalAddresses {
  const found = (settings && jsonIn(settings, externalAddressesAnnotation)) as ExternalAddresses;
  if (externalShape(found, '')) return {};

  const api = found.api?.flatMap((name) => hostOf(name) ?? []).slice(0, apiNamesMax);
  return { ...found, api, ingress: found.ingress && hostOf(found.ingress) };
}
