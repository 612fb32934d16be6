/** Voter promotion and demotion; no step may ever endanger the quorum. */
import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import {
  deadVoterGraceMs,
  impactWith,
  impactWithout,
  type MembershipStep,
  nextMembershipStep,
} from '../../../../src/cluster/membership/plan.ts';
import type { MembershipView, RecordedMember } from '../../../../src/cluster/membership/view.ts';
import type { ConsensusStatus } from '../../../../src/consensus/types.ts';
import type { LogRole, Wanted } from '../../../../src/records/cluster-records.ts';
import { test } from '../../../support/uvu.ts';

/** 'a' is the leader. A node is written as its letter plus modifiers: see `node`. */
interface Node {
  peer: string;
  role: 'voter' | 'learner' | 'none';
  match: number;
  active: boolean;
  recorded: boolean;
  wanted: Wanted;
  deadForMs: number | undefined;
  log: LogRole;
}

const lastIndex = 1000;

/**
 * `a` voter, `(b)` learner, `[c]` only recorded, `{d}` worker, `{d+}` called, `{d*}` dismissed. Modifiers: `!` long dead, `~`
 * briefly dead, `?` not recorded, `-` far behind, `0` empty log, `x` silent, `=` witness, `V` `C` `G` wanted as voter, client,
 * gone.
 */
function node(text: string): Node {
  const peer = /[a-w]/.exec(text)?.[0] ?? '';
  const has = (mark: string) => text.includes(mark);
  return {
    peer,
    role: has('(') ? 'learner' : has('[') || has('{') ? 'none' : 'voter',
    match: has('0') ? 0 : has('-') ? 500 : lastIndex,
    active: !has('!') && !has('x') && !has('~'),
    recorded: !has('?'),
    wanted: has('V') ? 'voter' : has('C') ? 'client' : has('G') ? 'gone' : 'auto',
    deadForMs: has('!') ? deadVoterGraceMs : has('~') ? 100 : undefined,
    log: has('=') ? 'witness' : has('+') ? 'called' : has('*') ? 'dismissed' : has('{') ? 'none' : 'held',
  };
}

function viewOf(nodes: Node[], more: Partial<ConsensusStatus> = {}): MembershipView {
  const at = (raftRole: Node['role']) => nodes.filter((one) => one.role === raftRole).map((one) => one.peer);
  const others = nodes.filter(({ peer, role }) => peer !== 'a' && role !== 'none');
  const status: ConsensusStatus = {
    ...{ id: 'a', role: 'leader', term: 3, leader: 'a', committed: lastIndex, applied: lastIndex, firstIndex: 1, lastIndex },
    membership: { voters: at('voter'), votersOutgoing: [], learners: at('learner') },
    progress: Object.fromEntries(others.map(({ peer, match, active }) => [peer, { match, active }])),
    ...more,
  };
  const records = nodes.filter((one) => one.recorded);
  return {
    status,
    recorded: new Map(
      records.map(({ peer, wanted, deadForMs, log }): [string, RecordedMember] => [peer, { wanted, deadForMs, log }]),
    ),
  };
}

const cluster = (text: string, more?: Partial<ConsensusStatus>) => viewOf(text.split(' ').map(node), more);
function stepText(step: MembershipStep | undefined): string {
  if (!step) return 'nothing';
  if (step.type === 'exchange') return `+${step.enter.join(' +')}${step.leave.map((peer) => ` -${peer}`).join('')}`;
  return `${step.type === 'log' ? step.to : step.type} ${step.peer}`;
}

const table: [string, string, string][] = [
  ['a recorded node first becomes a learner', 'a [b]', 'addLearner b'],
  ['one that is needed no more drops its log', 'a b c [d!]', 'dismissed d'],
  ['one that is to go is not taken in', 'a [bG]', 'nothing'],
  ['the founder stays although its record is not written yet', 'a?', 'nothing'],

  ['two nodes have one voter: two would stop with either', 'a (b)', 'nothing'],
  ['three nodes have three voters, in one step', 'a (b) (c)', '+b +c'],
  ['two that vote take in a third', 'a b (c)', 'promote c'],
  ['five make three of one', 'a (b) (c) (d) (e)', '+b +c'],
  ['four nodes have three voters', 'a b c (d)', 'remove d'],
  ['and a client', 'a b c {d}', 'nothing'],
  ['five nodes have five', 'a b c (d) (e)', 'promote d'],
  ['a fifth one makes a client needed', 'a b c {d} (e)', 'called d'],
  ['and no more', 'a b c d e (f)', 'remove f'],
  ['however many clients there are', 'a b c d e {f} {g} {h}', 'nothing'],
  ['an even number is made odd by a further node', 'a b c d (e)', 'promote e'],
  ['and else left as it is: no healthy voter is demoted for it', 'a b c d', 'nothing'],

  ['two nodes and a witness have three voters', 'a (b) (c=)', '+b +c'],
  ['also when two vote', 'a b (c=)', 'promote c'],
  ['a witness becomes a learner first', 'a (b) [c=]', 'addLearner c'],
  ['beside one node it does not vote', 'a (b=)', 'nothing'],
  ['a third node takes its place', 'a b c= (d)', '+d -c'],
  ['but not while the quorum would hang on the newcomer', 'a b~ c= (d)', 'nothing'],
  ['a client is called for that', 'a b c= {d}', 'called d'],
  ['the witness waits then', 'a b d [c=]', 'addLearner c'],
  ['as long as three nodes vote', 'a b d (c=)', 'nothing'],
  ['it comes in for a dead one', 'a b d! (c=)', '+c -d'],
  ['and does not count as one of the nodes that hold the state', 'a b d! (c=) {e}', 'called e'],
  ['a dead witness keeps its place', 'a b c=!', 'nothing'],
  ['until somebody removes it', 'a b c=!G', 'remove c'],
  ['a leader that is to go hands over to a node', 'aG b= c', 'transfer c'],

  ['who is behind waits', 'a (b-) (c)', 'nothing'],
  ['who has nothing yet waits', 'a (b0) (c)', 'nothing'],
  ['who is silent waits', 'a (bx) (c)', 'nothing'],
  ['who is called dead goes', 'a (b!) (c)', 'remove b'],
  ['and stays for a while', 'a (b~) (c)', 'nothing'],
  ['who is the farthest behind is not needed', 'a (b-) (c) (d)', 'remove b'],
  ['those ready are enough', 'a (b-) (c) (d) (e-)', '+c +d'],

  ['a dead voter keeps its place during the grace time', 'a b c~ (d)', 'nothing'],
  ['then a learner takes it', 'a b c! (d)', '+d -c'],
  ['nothing hangs on the newcomer when two of five are dead', 'a b c d! e! (f) (g)', '+f -d'],
  ['nor then', 'a b c f e! (g)', '+g -e'],
  ['the newcomer died', 'a b c f! e! (g)', 'remove f'],
  ['a newcomer waits while the quorum would hang on it', 'a b~ c d~ e (f)', 'nothing'],
  ['also when somebody wanted it', 'a b c~ (dV)', 'nothing'],
  ['a dead voter is replaced before one that is to go', 'a b c! d eG (f) (g)', '+f -c'],
  ['a dead one beyond three is removed', 'a b c! d', 'remove c'],
  ['it has to drop its log', 'a b d [c!]', 'dismissed c'],
  ['when it is back', 'a b d {c*}', 'nothing'],
  ['a client is called when the grace time is over', 'a b c! {d}', 'called d'],
  ['and not before', 'a b c~ {d}', 'nothing'],
  ['it comes by itself', 'a b c! {d+}', 'nothing'],
  ['and is taken in', 'a b c! [d]', 'addLearner d'],
  ['nobody else is called meanwhile', 'a b c! {d+} {e}', 'nothing'],
  ['unless it dies too', 'a b c! {d+!} {e}', 'none d'],
  ['then the next one is', 'a b c! {d!} {e}', 'called e'],
  ['who was called for nothing goes back', 'a b c {d+}', 'none d'],
  ['a client that is called is not taken in before it says so', 'a {b+}', 'nothing'],
  ['the second node is no client', 'a {b}', 'called b'],
  ['without a replacement it stays', 'a b c!', 'nothing'],
  ['also of five', 'a b c d e!', 'nothing'],
  ['two dead of five are two too many: three survive as much', 'a b c d! e!', 'remove d'],
  ['and the second follows', 'a b c e!', 'remove e'],
  ['a replacement that is behind is none', 'a b c! (d-)', 'nothing'],

  ['a voter without a record is removed', 'a b c?', 'remove c'],
  ['a learner without a record too', 'a (b?)', 'remove b'],
  ['a node that is to go is replaced', 'a b cG (d)', '+d -c'],
  ['or removed', 'a b cG d', 'remove c'],
  ['but not while the quorum would hang on the newcomer', 'a b~ cG (d)', 'nothing'],
  ['a leader that is to go takes in its successor', 'aG b c (d)', 'promote d'],
  ['without a replacement it goes all the same', 'a b cG', 'remove c'],
  ['but not when the rest were no quorum', 'a b~ cG', 'nothing'],
  ['a dead one goes while a quorum lives', 'a b c!G', 'remove c'],
  ['a leader that is to go hands over first', 'aG b c', 'transfer b'],
  ['to one that lives', 'aG b~ c d e', 'transfer c'],
  ['and stays when the rest were no quorum', 'aG b c~', 'nothing'],
  ['the last voter stays', 'aC', 'nothing'],

  ['a node that is to go waits for a client', 'a b cG {d}', 'called d'],
  ['until it votes', 'a b cG (d-)', 'nothing'],
  ['also while it begins anew', 'a b cG (d0x)', 'nothing'],
  ['but not when it is dead', 'a b cG (d0!)', 'remove d'],
  ['who is wanted as client stops voting', 'a b cC', 'remove c'],
  ['and drops its log', 'a b [cC]', 'dismissed c'],
  ['so does a learner', 'a b (cC) (d)', 'remove c'],
  ['and stays a client', 'a b {cC} (d)', 'promote d'],
  ['who is wanted as voter comes first', 'a (b) (cV)', '+c +b'],
  ['also among clients', 'a b {c} {dV}', 'called d'],
  ['and whatever the number', 'a b c {dV}', 'called d'],
  ['and whatever the number', 'a b c (dV)', 'promote d'],
  ['but for a sixth', 'a b c d e (fV)', 'remove f'],
];

for (const [what, before, step] of table) {
  test(`${what}: ${before}`, () => assert.is(stepText(nextMembershipStep(cluster(before))), step));
}

test('nothing is done by a follower or during a joint change', () => {
  assert.is(nextMembershipStep(cluster('a [b]', { role: 'follower' })), undefined);
  const membership = { voters: ['a'], votersOutgoing: ['a', 'c'], learners: [] };
  assert.is(nextMembershipStep(cluster('a [b]', { membership })), undefined);
});

const failureImpacts: [string, string, string][] = [
  ['a b c', 'c', 'fragile: 2 of 2 reachable, 2 needed'],
  ['a b c (d)', 'c', 'safe: 3 of 3 reachable, 2 needed'],
  ['a b c!', 'c', 'safe: 2 of 2 reachable, 2 needed'],
  ['a b c!', 'b', 'fatal: 1 of 2 reachable, 2 needed'],
  ['a b c d e', 'e', 'safe: 4 of 4 reachable, 3 needed'],
  ['a b c d! e!', 'c', 'fatal: 2 of 4 reachable, 3 needed'],
  ['a b', 'b', 'safe: 1 of 1 reachable, 1 needed'],
  ['a (b)', 'a', 'safe: 1 of 1 reachable, 1 needed'],
  ['a', 'a', 'fatal: 0 of 0 reachable, 1 needed'],
  ['a b c (d)', 'd', 'safe: 3 of 3 reachable, 2 needed'],
  ['a b c {d}', 'c', 'safe: 3 of 3 reachable, 2 needed'],
  ['a b c {d!}', 'c', 'fragile: 2 of 2 reachable, 2 needed'],
  ['a b c {dC}', 'c', 'fragile: 2 of 2 reachable, 2 needed'],
];

for (const [before, peer, expected] of failureImpacts) {
  test(`what becomes of the quorum of ${before} without ${peer}`, () => {
    const { verdict, voters, reachable, needed } = impactWithout(cluster(before), peer);
    assert.is(`${verdict}: ${reachable} of ${voters} reachable, ${needed} needed`, expected);
  });
}

test('what becomes of the quorum with one more', () => {
  assert.equal(impactWith(cluster('a (b!)'), 'b'), { verdict: 'fatal', voters: 2, reachable: 1, needed: 2 });
  assert.is(impactWith(cluster('a b c (d)'), 'd').verdict, 'safe');
});

/** The nodes after consensus has applied a step; a promoted or removed node keeps its log. */
function after(nodes: Node[], step: MembershipStep): Node[] {
  const raftRole = { addLearner: 'learner', promote: 'voter', remove: 'none', transfer: 'voter' } as const;
  if (step.type === 'exchange') {
    const { enter, leave } = step;
    return nodes.map((one) =>
      enter.includes(one.peer) ? { ...one, role: 'voter' } : leave.includes(one.peer) ? { ...one, role: 'none' } : one,
    );
  }
  const change = step.type === 'log' ? { log: step.to } : { role: raftRole[step.type] };
  return nodes.map((one) => (one.peer === step.peer ? { ...one, ...change } : one));
}

/** How nodes react: a called node starts a log, a dismissed one drops it. */
const afterNodesReact = (nodes: Node[]) =>
  nodes.map((one): Node => {
    if (one.deadForMs !== undefined) return one;
    if (one.log === 'called') return { ...one, log: 'held', match: lastIndex };
    return one.log === 'dismissed' ? { ...one, log: 'none' } : one;
  });

const live = ({ peer, active, deadForMs }: Node) => peer === 'a' || (active && deadForMs === undefined);
const isQuorum = (nodes: Node[]) => {
  const voters = nodes.filter((one) => one.role === 'voter');
  return voters.length > 0 && voters.filter(live).length * 2 > voters.length;
};

const anyNode = (peer: string): fc.Arbitrary<Node> =>
  fc.record({
    peer: fc.constant(peer),
    role: fc.constantFrom('voter', 'learner', 'none'),
    match: fc.constantFrom(0, 500, 950, lastIndex),
    active: fc.oneof({ weight: 3, arbitrary: fc.constant(true) }, { weight: 1, arbitrary: fc.constant(false) }),
    recorded: fc.oneof({ weight: 7, arbitrary: fc.constant(true) }, { weight: 1, arbitrary: fc.constant(false) }),
    wanted: fc.oneof(
      { weight: 6, arbitrary: fc.constant<Wanted>('auto') },
      { weight: 3, arbitrary: fc.constantFrom<Wanted>('voter', 'client', 'gone') },
    ),
    log: fc.oneof(
      { weight: 4, arbitrary: fc.constant<LogRole>('held') },
      { weight: 3, arbitrary: fc.constantFrom<LogRole>('none', 'called', 'dismissed') },
    ),
    deadForMs: fc.oneof(
      { weight: 3, arbitrary: fc.constant(undefined) },
      { weight: 2, arbitrary: fc.constantFrom(100, deadVoterGraceMs) },
    ),
  });

/** A cluster whose leader has a quorum. Only recorded nodes have verdicts. */
const anyCluster = fc
  .integer({ min: 0, max: 7 })
  .chain((others) => fc.tuple(...[...'bcdefgh'].slice(0, others).map(anyNode)))
  .map((others) => others.map((one) => (one.recorded ? one : { ...one, deadForMs: undefined })))
  // A node that reports no log has already left the membership.
  .map((others) => others.map((one): Node => (one.log !== 'held' ? { ...one, role: 'none' } : one)))
  .chain((others) => fc.tuple(fc.constant(others), fc.constantFrom(true, false), anyNode('w')))
  .map(([others, hasWitness, witness]): Node[] => {
    // A witness cannot become a worker, and votes whenever that helps.
    const wanted = witness.wanted === 'gone' ? 'gone' : 'auto';
    return hasWitness ? [...others, { ...witness, log: 'witness', recorded: true, wanted }] : others;
  })
  .map((others): Node[] => [{ ...node('a'), wanted: 'auto' }, ...others])
  .filter(isQuorum);

test('whatever happens: the quorum lives through every step, healthy voters stay, and there is an end', async () => {
  await fc.assert(
    fc.property(anyCluster, (start) => {
      let nodes = start;
      for (let round = 0; ; round++) {
        assert.ok(round < 60, 'it comes to rest');
        const step = nextMembershipStep(viewOf(nodes));
        if (!step && afterNodesReact(nodes).every((one, index) => one.log === nodes[index]?.log)) break;
        const before = nodes;
        nodes = afterNodesReact(step ? after(nodes, step) : nodes);
        if (!step) continue;
        assert.ok(isQuorum(nodes), `${stepText(step)} keeps a quorum`);
        const named = (peer: string) => before.find((candidate) => candidate.peer === peer) as Node;
        const entering = step.type === 'exchange' ? step.enter : step.type === 'promote' ? [step.peer] : [];
        for (const peer of entering) {
          assert.ok(live(named(peer)) && named(peer).match >= 900, `${stepText(step)} is of one that can vote at once`);
          const died = nodes.map((one) => (one.peer === peer ? { ...one, active: false } : one));
          const pair = nodes.filter(({ role }) => role === 'voter').length === 2;
          assert.ok(pair || isQuorum(died), `${stepText(step)} does not hang on ${peer}`);
        }
        for (const peer of step.type === 'exchange' ? step.leave : step.type === 'remove' ? [step.peer] : []) {
          const { role, recorded, wanted, deadForMs } = named(peer);
          const isWitnessReplaced = named(peer).log === 'witness' && entering.some((other) => named(other).log !== 'witness');
          const unwanted = isWitnessReplaced || !recorded || wanted === 'gone' || wanted === 'client';
          if (role !== 'voter') continue;
          assert.ok(unwanted || (deadForMs ?? 0) >= deadVoterGraceMs, `${stepText(step)} has a reason`);
        }
        if (step.type === 'exchange') continue;
        const one = named(step.peer);
        if (step.type === 'log' || step.type === 'addLearner') {
          assert.is(one.role, 'none', `${stepText(step)} is of one outside`);
          assert.ok(step.type === 'log' || one.log === 'held' || one.log === 'witness', `${stepText(step)} is of one with a log`);
        }
      }
      // In the steady state no healthy node is left that would improve the number of live voters.
      const voting = nodes.filter(({ role }) => role === 'voter');
      const idle = nodes.filter(
        (one) =>
          one.role === 'learner' &&
          one.log !== 'witness' &&
          live(one) &&
          one.match >= 900 &&
          one.recorded &&
          one.wanted === 'auto',
      );
      const healthy = voting.filter(live).length;
      const holding = nodes.filter((one) => one.role !== 'none').length;
      const clients = nodes.filter((one) => one.log === 'none' && live(one) && one.recorded && one.wanted === 'auto');
      if (clients.length > 0) assert.ok(holding >= 3, 'nobody is a client of fewer than three');
      // A departing voter stays while a live node is catching up to replace it.
      const leaving = voting.some((one) => !one.recorded || one.wanted === 'gone' || one.wanted === 'client');
      if (voting.every(live) && !leaving && healthy < 5)
        assert.ok(idle.length < (healthy % 2 === 0 ? 1 : 2), 'nobody idles who is needed');
    }),
    { numRuns: 2_000 },
  );
});

test('the worker with the most memory replaces a dead voter', () => {
  const { status, recorded } = cluster('a b c! {d} {e}');
  const sized = [...recorded].map(([peer, one]) => [peer, { ...one, memoryBytes: peer === 'd' ? 2 ** 29 : 2 ** 32 }] as const);
  assert.is(stepText(nextMembershipStep({ status, recorded: new Map(sized) })), 'called e');
});

test.run();
