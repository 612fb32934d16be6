/** Turns the error output of git, which includes that of ssh and of the server, into one line with a fix. Pure. */

import { reasonText } from '../../../lib/text/reason-text.ts';

const lengthMax = 1_000;

/** Lines that come with every cause, or give advice for an interactive user. */
const filler = [
  /^(?:@+|remote:[\s=]*)$/,
  /^fatal: Could not read from remote repository/,
  /^Please make sure you have the correct access rights/,
  /^and the repository exists/,
  /^(?:IT IS POSSIBLE THAT|Someone could be eavesdropping|It is also possible that|Please contact your system administrator)/,
  /^(?:Add correct host key in|remove with:|ssh-keygen -f)/,
];

const tooLarge = 'the repository may be larger than 256 MiB';

const fixes: readonly [RegExp, string][] = [
  [/Host key verification failed/, "verify the server's host keys, and put them into known_hosts in the repository's Secret"],
  [
    /Permission denied \(|Load key /,
    "ssh-privatekey in the repository's Secret must be a private key without a passphrase, which the server knows",
  ],
  [/could not read (?:Username|Password)|Authentication failed/, "set username and password in the repository's Secret"],
  [/died of signal 25|File too large/, tooLarge],
];

/** The text stays the same while the cause does, since each change is stored and logged. */
export function gitFailureText(errors: string, secret: string): string {
  const lines = errors.split(/[\r\n]+/).map((line) => line.trim().replace(/ after \d+ ms/, ''));
  const kept = lines.filter((line) => !filler.some((pattern) => pattern.test(line)));
  const reason = reasonText(kept.join(' '), lengthMax, [secret]) || reasonText(errors, lengthMax, [secret]);
  if (reason === '') return `git failed without a message: ${tooLarge}`;
  const fix = fixes.find(([pattern]) => pattern.test(errors))?.[1];
  return fix ? `${reason} (${fix})` : reason;
}
