/** A real browser in a local cluster's network, which reaches the nodes by their own addresses. */
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { type Browser, chromium, type Page } from 'playwright-core';
import * as assert from 'uvu/assert';
import { LabNetwork } from '../../src/local-cluster/network.ts';
import { execute, type Lab } from './lab.ts';

/** Keeps Chromium from contacting its vendor's hosts. */
export const offlineFlags = [
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--disable-quic',
  '--no-first-run',
];

/**
 * The browser runs outside the nodes: on a node, every pod start or stop changes the network, and Chromium then aborts all its
 * requests.
 */
export function openBrowser(lab: Lab): Promise<Browser> {
  const program = `${lab.dir}/chromium`;
  const network = new LabNetwork(lab.state.id).bridgeFile;
  writeFileSync(program, `#!/bin/sh\nexec nsenter --net=${network} chromium-headless-shell "$@"\n`, { mode: 0o755 });
  return chromium.launch({ executablePath: program, args: offlineFlags });
}

/** The `kontiki ui` link to this peer's dashboard. */
export async function signInLink(lab: Lab, peer: number, kubeconfig = `${lab.dir}/kubeconfig`): Promise<string> {
  const { stdout, stderr } = await execute('./kontiki', ['ui', '--no-open', '--kubeconfig', kubeconfig]);
  const code = stdout.trim().split('#')[1];
  if (!code) throw new Error(`kontiki ui printed no link: ${stderr}${stdout}`);
  const jsonPath = 'jsonpath={.status.addresses[?(@.type=="InternalIP")].address}';
  return `https://${await lab.ok(['get', 'node', `peer-${peer}`, '-o', jsonPath])}:6443/ui/#${code}`;
}

/** Fails if axe finds a violation. `what` names the view. */
export async function requireAccessible(page: Page, what: string): Promise<void> {
  await page.evaluate(readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'));
  const found = (await page.evaluate(`axe.run({ resultTypes: ['violations'] })`)) as {
    violations: { id: string; nodes: { html: string }[] }[];
  };
  assert.equal(
    found.violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`),
    [],
    what,
  );
}
