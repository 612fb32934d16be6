/** Why a node with a valid token still cannot join this cluster. Each conflict is a message for its user. */

import { isIP } from 'node:net';
import { familyProblem } from '../../../config/ranges.ts';
import { isWitness, type MemberRecord, settingsRecord } from '../../../records/cluster-records.ts';
import { membersIn } from '../../../records/recorded-members.ts';
import type { StoreReader } from '../../../store/types.ts';
import { isTooOld } from '../../../transport/oldest-release.ts';
import { rangeProblems, routeProblems } from '../cidrs.ts';
import type { Newcomer } from './protocol.ts';

/**
 * A new node's IP address must not be in a cluster CIDR, nor may its networks overlap one. Clusters that were bootstrapped with
 * nodes in their CIDRs keep accepting them.
 */
export function cidrConflict(
  store: StoreReader,
  id: string,
  { apiAddress, networks, routes = [] }: Newcomer,
): string | undefined {
  const settings = settingsRecord.get(store);
  if (!settings || !isIP(apiAddress)) return undefined;

  const others = membersIn(store).filter((member) => isIP(member.apiAddress));
  // A route through a member leads to this cluster's own pods and Services.
  const foreign = routes.filter(({ gateway }) => !others.some((member) => member.apiAddress === gateway));
  const [problem] = [...rangeProblems(settings, apiAddress, networks), ...routeProblems(settings, foreign)];
  if (problem === undefined) return undefined;

  const isRejoining = others.some((member) => member.id === id);
  const hasMemberInCidrs = others.some((member) => rangeProblems(settings, member.apiAddress).length > 0);
  return isRejoining || hasMemberInCidrs ? undefined : problem;
}

/** A node of an IP family that the pod CIDR lacks would never become Ready. A witness has no pods. */
export function familyConflict(store: StoreReader, { apiAddress, log }: Newcomer): string | undefined {
  const settings = settingsRecord.get(store);
  if (!settings || !isIP(apiAddress) || isWitness({ log })) return undefined;
  return familyProblem(settings, apiAddress);
}

/**
 * 1.3.0 names its version only in the build of a single binary, and reports its memory unless it is a witness. An older node that
 * passes here gets no link.
 */
export function seemsTooOld({ version: named, program, memoryBytes, log }: Newcomer): boolean {
  const release = named ?? program?.build;
  return release === undefined ? memoryBytes === undefined && !isWitness({ log }) : isTooOld(release);
}

export function witnessConflict(members: readonly MemberRecord[], id: string): string | undefined {
  const present = members.find((member) => member.id !== id && isWitness(member));
  if (!present) return undefined;

  const fix = `if it is lost, run on a member: kontiki member remove ${present.nodeName}`;
  return `the cluster already has a witness, ${present.nodeName}, and needs only one; ${fix}`;
}
