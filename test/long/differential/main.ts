/** The long differential test: `npm run test:long -- differential --seed S --stories N [--reads N] [--kinds PATTERN] [--findings FILE]`. */
import { appendFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { type Finding, isExplained } from '../../system/differential/exceptions.ts';
import { compareServers } from '../../system/differential/run.ts';
import { startKontiki, startKubernetes } from '../../system/differential/servers.ts';

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: String(Date.now() % 1_000_000) },
    stories: { type: 'string', default: '450' },
    reads: { type: 'string' },
    kinds: { type: 'string', default: '.' },
    findings: { type: 'string' },
  },
});
const servers = await Promise.all([startKontiki(), startKubernetes()]);
try {
  const onKind = (findings: Finding[]) => {
    const stories = new Map(findings.filter((each) => !isExplained(each)).map(({ line, story }) => [line, story]));
    for (const [line, story] of stories) console.log(`${line}\n  after ${JSON.stringify(story)}`);
    // One JSON line per finding, with the requests that led to it and both responses.
    if (values.findings) appendFileSync(values.findings, findings.map((each) => `${JSON.stringify(each)}\n`).join(''));
  };
  const reads = values.reads === undefined ? undefined : Number(values.reads);
  const options = { onKind, reads, seed: Number(values.seed), stories: Number(values.stories), only: new RegExp(values.kinds) };
  const { codes, readCodes, findings, skipped } = await compareServers(servers, options);
  const unexpected = findings.filter((each) => !isExplained(each));
  const requests = Object.values(codes).reduce((sum, count) => sum + count, 0);
  console.log(`seed ${values.seed}: ${requests} requests, by status ${JSON.stringify(codes)}`);
  console.log(`reads by status: ${JSON.stringify(readCodes)}`);
  console.log(`not served by kube-apiserver: ${skipped.join(', ')}`);
  console.log(`differences: ${findings.length - unexpected.length} explained, ${unexpected.length} unexpected`);
  process.exitCode = unexpected.length > 0 ? 1 : 0;
} finally {
  await Promise.all(servers.map((server) => server.close()));
}
