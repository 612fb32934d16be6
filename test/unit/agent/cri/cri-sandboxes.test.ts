import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { CriClient } from '../../../../src/agent/cri/client.ts';
import { CriSandboxes } from '../../../../src/agent/cri/cri-sandboxes.ts';
import { findingOf } from '../../../../src/agent/findings.ts';
import { type PodRecord, podPaths } from '../../../../src/agent/pod-facts/record.ts';
import { about } from '../../../../src/machinery/diagnosis/findings.ts';
import { NetworkError } from '../../../../src/network/errors.ts';
import { GrpcError } from '../../../../src/protocols/grpc/grpc-error.ts';
import { test } from '../../../support/uvu.ts';

test('a runtime repeats why the agent could not connect a pod; what it is about comes from the agent', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'cri-sandboxes-'));
  const finding = { type: 'missing', kind: 'NetworkAttachmentDefinition', name: 'home', namespace: 'net' } as const;
  const refusal = new NetworkError('Network', 'there is none', about(finding));
  const client = {
    async call(name: string) {
      if (name !== 'RunPodSandbox') return {};
      // Meanwhile the runtime asks the agent for the pod's network.
      sandboxes.recordNetworkError('u', refusal);
      throw new GrpcError('Unknown', 'plugin type="kontiki" failed (add): there is none');
    },
  };
  const sandboxes = new CriSandboxes(client as unknown as CriClient, dir);
  const metadata = { name: 'web', namespace: 'shop', uid: 'u' };
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata, spec: { containers: [] } };
  const record = { containers: {} } as PodRecord;
  const request = { pod, paths: podPaths(dir, 'u'), record, hostname: 'web', cgroupParent: '/pods/u' };
  try {
    const error = await sandboxes.ensure(request).then(String, (cause: Error) => cause);
    assert.match(String(error), 'plugin type="kontiki" failed');
    assert.equal(findingOf(error), finding);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test.run();
