/** A witness votes and holds the log, but has no state, API or pods. It must fit on the smallest hosts, so import little here. */
import { Role } from '../../lib/process/role.ts';
import {
  addressPart,
  controlPart,
  loopHealthPart,
  loopReportPart,
  memberListPart,
  memberSearchPart,
  memoryPart,
  peerPart,
  peerRequestsPart,
  quorumPart,
  rebootPart,
  removalPart,
  upgradePart,
  type WitnessContext,
  type WitnessLater,
} from './parts.ts';

export const witness = new Role<WitnessContext, WitnessLater>()
  .add(loopHealthPart)
  .add(peerPart)
  .add(memberListPart)
  .add(peerRequestsPart)
  .add(removalPart)
  .add(memberSearchPart)
  .add(addressPart)
  .add(quorumPart)
  .add(loopReportPart)
  .add(controlPart)
  .add(upgradePart)
  .add(rebootPart)
  .add(memoryPart);
