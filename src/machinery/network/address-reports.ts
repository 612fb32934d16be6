/** What keeps a node from serving the pool's addresses, as its Node reports it (ADR 114). Pure. */
import * as shape from '../../lib/files/shape.ts';
import type { Node } from '../kinds/types.ts';
import { jsonIn } from '../objects/annotation-json.ts';
import { AddressPool } from './address-pool.ts';

/** Its value is an AddressReport in JSON. */
export const addressReportAnnotation = 'kontiki.io/address-report';

export interface AddressReport {
  /** The writer's `kubeletVersion`. The report counts only while the Node has that version. */
  version: string;
  /** The node's subnets that overlap the pool. */
  subnets: Subnet[];
  /** Only addresses with a finding. */
  addresses: Record<string, AddressFinding>;
}

export interface Subnet {
  cidr: string;
  device: string;
  hasCarrier: boolean;
}

export interface AddressFinding {
  /** The ports that the firewall closes to all clients, such as `80/tcp`. */
  closed?: string[];
  /** The address has no other ports. */
  isClosed?: boolean;
  /** The firewall admits only some clients, or cannot be read fully. */
  isRestricted?: boolean;
  /** The MAC address of another device that has it. */
  usedBy?: string;
}

export interface Obstacles extends AddressFinding {
  /** The interface in the address's subnet, if it has no carrier. */
  downDevice?: string;
  /** No interface is in the address's subnet. It may work nevertheless, if the node is on that link or a router leads to it. */
  isOffSubnet?: boolean;
}

const reportShape = shape.object({
  version: shape.string,
  subnets: shape.list(shape.object({ cidr: shape.string, device: shape.string, hasCarrier: shape.boolean })),
  addresses: shape.map(shape.object({ closed: shape.optional(shape.list(shape.string)), usedBy: shape.optional(shape.string) })),
});

type ParsedReport = AddressReport & { ranges: AddressPool[] };

/** Each ranking reads the reports of all nodes for each address. */
const parsed = new WeakMap<Node, ParsedReport | undefined>();

/** Undefined until the node's agent has reported, and for a malformed value. */
export function addressReportOf(node: Node): ParsedReport | undefined {
  if (parsed.has(node)) return parsed.get(node);

  const report = jsonIn(node, addressReportAnnotation) as AddressReport;
  // The reduced Node that agents watch has no version. The API server has checked it.
  const isValid = !reportShape(report, '') && (node.status?.nodeInfo?.kubeletVersion ?? report.version) === report.version;
  parsed.set(node, isValid ? { ...report, ranges: report.subnets.map(({ cidr }) => new AddressPool([cidr])) } : undefined);
  return parsed.get(node);
}

/** Undefined if the node has no report. */
export function obstaclesAt(node: Node, ip: string): Obstacles | undefined {
  const report = addressReportOf(node);
  if (!report) return undefined;

  const finding = report.addresses[ip];
  const subnets = report.subnets.filter((_, index) => report.ranges[index]?.has(ip));
  if (subnets.some(({ hasCarrier }) => hasCarrier)) return finding ?? {};
  return { ...finding, ...(subnets[0] ? { downDevice: subnets[0].device } : { isOffSubnet: true }) };
}

/** No client reaches the address on that node. */
export const isUnusable = ({ downDevice, isClosed }: Obstacles = {}): boolean => Boolean(downDevice || isClosed);
