/** The released keys of records that several modules share. Browsers read this file too. */
import { keyCodec } from '../lib/text/key-codec.ts';
import type { AccessView } from './access/user-access.ts';
import type { UpgradeProblem, UpgradeReport } from './nodes/upgrade-report.ts';
import type { AddressProblem } from './settings/address-problem.ts';

/** A client certificate, as it is stored and as it is listed. */
export const certificateCodec = keyCodec<Pick<AccessView, 'name' | 'node'>>({ keys: { node: 'machine' } });

export const addressProblemCodec = keyCodec<AddressProblem>({ keys: { node: 'machine' } });

/** The response of /ui/session. */
export const sessionCodec = keyCodec<{ nodes: string[] }>({ keys: { nodes: 'machines' } });

const upgradeProblemCodec = keyCodec<UpgradeProblem>({ keys: { node: 'machine' } });

/** An upgrade, as it is stored and as it is reported. */
export const upgradeCodec = keyCodec<Pick<UpgradeReport, 'version' | 'failure'>>({
  keys: { failure: 'trouble' },
  nested: { failure: upgradeProblemCodec },
});

export const upgradeResponseCodec = keyCodec<{ upgrade: UpgradeReport | null }>({ nested: { upgrade: upgradeCodec } });

/** The translated part of a Decision. Its full type needs those of Kubernetes, which browsers lack. */
interface DecisionFields {
  type: string;
  nodes?: number;
  refusals?: readonly { nodes: string[] }[];
}

interface DecisionRecordFields {
  atMs: number;
  decision?: DecisionFields;
}

const refusalCodec = keyCodec<{ nodes: string[] }>({ keys: { nodes: 'machines' } });
const decisionCodec = keyCodec<DecisionFields>({ keys: { nodes: 'machines' }, nested: { refusals: refusalCodec } });
export const decisionRecordCodec = keyCodec<DecisionRecordFields>({ nested: { decision: decisionCodec } });

/** The translated part of the responses of src/why. */
interface WhyFields {
  fixes?: readonly string[];
  problems?: readonly { fixes: string[] }[];
  failures?: readonly { node: string }[];
  decisions?: readonly DecisionRecordFields[];
}

const explanationCodec = keyCodec<{ fixes: string[] }>({ keys: { fixes: 'cures' } });
export const nodeFailureCodec = keyCodec<{ node: string }>({ keys: { node: 'machine' } });

export const whyCodec = keyCodec<WhyFields>({
  keys: { fixes: 'cures', problems: 'troubles' },
  nested: { problems: explanationCodec, failures: nodeFailureCodec, decisions: decisionRecordCodec },
});

export const whatIfCodec = keyCodec<{ fixes: string[] }>({ keys: { fixes: 'cures' } });
