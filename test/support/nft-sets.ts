/** The check of the patched nft (scripts/package/nft-fix.ts), for an empty network namespace. */
import * as assert from 'uvu/assert';

/** The netlink messages of nft 1.1.3 for `add set inet bans addresses { type ipv4_addr; }`, recorded with strace. */
const newerSet = [
  '140000001000010000000000000000000000000a',
  '64000000090a01040100000000000000010000000900010062616e73000000000e0002006164647265737365730000000800',
  '0300000000000800040000000007080005000000000408000a000000000114000d0000040200000003080004040000000100',
  '140000001100010002000000000000000000000a',
].join('');
const sendToNetfilter = 'socket(S, 16, 3, 12) && send(S, pack("H*", shift), 0) or die $!';

/** Shell commands that add a set of a newer nft, and one with a type that this nft has to parse. */
export const addSets = `nft add table inet bans; perl -e '${sendToNetfilter}' ${newerSet}
nft 'add table ip own; add set ip own ports { typeof tcp dport; }'`;

/** `listing` is the output of `nft list ruleset`. */
export function assertListsSets(listing: string): void {
  assert.match(listing, /set addresses \{\s+type ipv4_addr/);
  assert.match(listing, /set ports \{\s+typeof tcp dport/);
}
