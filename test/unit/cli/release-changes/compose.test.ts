/** Which Compose projects `upgrade check` names. */
import * as assert from 'uvu/assert';
import {
  convertedWorkloads,
  mistypedComposeKeys,
  oldComposeProjects,
  unnamedComposeProjects,
} from '../../../../src/cli/release-changes/compose.ts';
import { surveyOf } from '../../../../src/cli/release-changes/survey.ts';
import { asMade, patchUnowned } from '../../../../src/compose-engine/project/project-objects.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { dockerBuildAnnotation } from '../../../../src/machinery/workloads/compose-release.ts';
import { test } from '../../../support/uvu.ts';
import { converted, objectOf } from '../../compose/project-of.ts';
import { here, onStage } from '../../compose-engine/stage.ts';

test('each change names its own workloads, and none names a project that 1.3.0 has created', () =>
  onStage(async (stage) => {
    const { client } = stage.world;
    const service = { image: 'one', scale: 0 };
    assert.is(await stage.up({ current: service, old: service, typo: service }), 'done');
    const annotate = async (name: string, annotations: object) =>
      patchUnowned(stage.admin, asMade(await client.get(r.deployments, name, here)), { metadata: { annotations } });
    await annotate('current', { 'kontiki.io/compose-mistyped-keys': '' });
    await annotate('typo', { 'kontiki.io/compose-mistyped-keys': 'services.typo.port' });
    await annotate('old', { [dockerBuildAnnotation]: null });
    await client.create(
      r.deployments,
      objectOf(converted('name: compose\nservices: {printed: {image: a}}'), 'Deployment/printed'),
      here,
    );

    const survey = surveyOf(client);
    assert.equal(await convertedWorkloads(survey), ['Deployment default/printed']);
    assert.equal(await unnamedComposeProjects(survey), ['Deployment default/printed']);
    assert.equal(await mistypedComposeKeys(survey), ['Deployment default/typo']);
    assert.equal(await oldComposeProjects(survey), ['Deployment default/old']);
  }));

test.run();
