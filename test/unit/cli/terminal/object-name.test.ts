import * as assert from 'uvu/assert';
import { whyRequest } from '../../../../src/cli/monitoring/why-command.ts';
import { objectName } from '../../../../src/cli/terminal/object-name.ts';
import { errorMessage } from '../../../../src/lib/errors.ts';
import { test } from '../../../support/uvu.ts';
import { kubeconfigOf, withMockApi } from '../../machinery/commands/kubeconfig/mock-api.ts';
import { printed } from '../printed.ts';

const refusal = { kind: 'Status', apiVersion: 'v1', status: 'Failure', code: 403, reason: 'Forbidden', message: 'forbidden' };
const lines = [
  'why deploy/web',
  'why connection pod/web db:5432',
  'why connection web svc/db:5432',
  'why connection node/a pod/db:5432',
  'what-if scale deploy/web 3',
  'what-if drain node/a',
  'what-if node/a fails',
  'history deploy/web',
  'diff deploy/web --at 7',
  'restore deploy/web --at 7',
  'top pod/web',
];

test('TYPE NAME sends the same request as TYPE/NAME', async () => {
  const requests: string[] = [];
  const answer = (request: string) => {
    requests.push(request);
    return refusal;
  };
  await withMockApi(answer, async ({ cluster, write }) => {
    const kubeconfig = write('config', kubeconfigOf('shop', cluster, { token: 'abc' }));
    const sentBy = async (line: string) => {
      assert.match(await printed(...line.split(' '), '--kubeconfig', kubeconfig).catch(errorMessage), /forbidden/, line);
      // It is derived from the clock.
      return requests.splice(0).map((request) => request.replace(/sinceSeconds=\d+/, ''));
    };
    for (const line of lines) {
      const expected = await sentBy(line);
      assert.match(expected.join(), /=[^&]*(web|a)\b/, line);
      assert.equal(await sentBy(line.replaceAll('/', ' ')), expected, line);
    }
  });
});

test('a pod may be named like a type, and the two forms cannot be mixed', () => {
  assert.equal(whyRequest('connection', ['pod', 'db:80']), { from: 'pod', to: 'db:80' });
  assert.throws(() => whyRequest('connection', ['a', 'b', 'c:80']), /usage: kontiki why connection/);
  assert.throws(() => objectName('deploy/web', 'db'), /expected TYPE\/NAME or TYPE NAME/);
});

test.run();
