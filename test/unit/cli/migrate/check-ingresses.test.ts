import * as assert from 'uvu/assert';
import { errorCode } from '../../../../src/lib/errors.ts';
import { test } from '../../../support/uvu.ts';
import { withMockApi } from '../../machinery/commands/kubeconfig/mock-api.ts';
import { printed } from '../printed.ts';

const ofKind = (kind: string) => ({ apiVersion: 'networking.k8s.io/v1', kind, metadata: { name: 'web' }, spec: {} });

test('an input without an Ingress fails', () =>
  withMockApi([], async ({ write }) => {
    const check = (content: string | object) =>
      printed('migrate', 'check-ingresses', write('input.yaml', content)).then(() => 'done', errorCode);
    assert.equal([await check(''), await check(ofKind('Ingres')), await check(ofKind('Ingress'))], ['Usage', 'Usage', 'done']);
  }));

test.run();
