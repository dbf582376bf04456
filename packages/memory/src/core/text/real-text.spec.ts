import { describe, expect, test } from 'vitest';
import { indexOf, memoryWith } from '../../../test/memory-fixtures.js';
import type { SpaceIndex } from '../space-index.js';

const spaceOf = (texts: readonly string[]): SpaceIndex =>
  indexOf(texts.map((text, at) => memoryWith(`m${at}`, text, { whenMs: at * 60_000 })));
const hitsOf = (texts: readonly string[], text: string) => spaceOf(texts).recall({ text }, { limit: 10 }).hits;
const found = (texts: readonly string[], cue: string): string[] =>
  hitsOf(texts, cue).map(({ id }) => texts[Number(id.slice(1))]!);

const notes = ['Rent is due on the third', 'The printer needs toner', 'Ash is a cat', 'Buy stamps', 'Tea at five'];

test.each([
  ['rotateSigningKey() takes the lock', 'signing key'],
  ['Set QUEUE_RETRY_LIMIT to 4', 'retry'],
  ['The column is shipped_on', 'shippedOn'],
  ['Avoid _moment_ in bundles', 'moment'],
  ['Pinned to v20.11.1', '20.11'],
  ['Reverted by 7c41e09ab3f2', '7c41e09'],
  ['See docs/release/checklist.md', 'checklist'],
  ['We moved to PostgreSQL', 'postgres'],
  ['Runs on Kubernetes', 'kuberentes'],
  ['Dependencies are pinned', 'deps'],
  ['日志写入Elasticsearch集群', 'Elasticsearch'],
  ['邻居的狗很吵', '狗'],
  ['決済はStripeで行う', 'stripe'],
  ['영수증은 메일로 보낸다', '영수증'],
  ['책을 샀다', '책'],
  ['พรุ่งนี้ประชุมตอนบ่าย', 'ประชุม'],
  ['وصلت الفَاتُورَة أمس', 'فاتوره'],
  ['زار إبراهيم المكتب', 'ابراهيم'],
  ['הַחֲבִילָה הגיעה', 'חבילה'],
  ['השרת רץ בDocker', 'docker'],
  ["L’équipe d'Inès", 'ines'],
  ["Toplantı İzmir'de", 'izmir'],
  ['Ключи лежат в сейфе', 'сейф'],
  ['Купить воду', 'вода'],
  ['ยาอยู่ในตู้', 'ยา'],
  ['שירתתי בצה״ל', 'צה"ל'],
  ['हिन्दी की कक्षा', 'हिंदी'],
  ['Trip to the US in May', 'US visa'],
  ['Die Kundendatenbank ist voll', 'Datenbank'],
])('%s is the only hit for %s', (text, cue) => {
  expect(found([...notes.slice(0, 2), text, ...notes.slice(2)], cue)).toEqual([text]);
});

test.each([
  ['C++', 'Ida writes C++', 'Ida writes C#'],
  ['192.168.3.4', 'Host 192.168.3.4', 'Host 192.168.4.3'],
  ['api/user', 'Edit api/user', 'Edit user/api'],
  ['GitHub', 'Push to github', 'Push with git'],
  ['Node.js', 'Upgrade nodejs', 'Upgrade node'],
  ['--force', 'Never use git push --force on main', 'Do not force it'],
  ['bạn', 'Gọi cho bạn', 'Bán bàn cũ'],
  ['học sinh', 'học sinh mới', 'sinh học mới'],
])('%s ranks %j before %j, in any order', (cue, right, wrong) => {
  expect(found([wrong, right], cue)[0]).toBe(right);
  expect(found([right, wrong], cue)[0]).toBe(right);
});

test.each([
  ['The house is red', 'horse'],
  ['Take the train', 'rain'],
  ['Pay the internet bill', 'interview'],
  ['Port 54321', '54322'],
])('%s is no hit for %s', (text, cue) => {
  expect(found([text], cue)).toEqual([]);
});

describe('a long cue', () => {
  const note = 'EPIPE from the mailer means that the relay restarted';
  const frames = (count: number): string =>
    Array.from({ length: count }, (_, at) => `at qz${at.toString(36)}x (vendor${at}.js:${1_000 + at})`).join('\n');

  test.each([5, 40, 1_500])('with %i unknown frames finds the note with its rare words', (count) => {
    expect(found([...notes, note], `Error: write EPIPE in mailer\n${frames(count)}`)).toEqual([note]);
    expect(found([...notes, note], `${frames(count)}\nCaused by: EPIPE in mailer`)).toEqual([note]);
  });
});

test('another address of the same network is a weak hit', () => {
  const [same, other] = ['10.0.0.5', '10.0.0.6'].map((cue) => hitsOf([...notes, 'DB is at 10.0.0.5'], cue)[0]!);
  expect(other!.confidence).toBeLessThan(0.7 * same!.confidence);
});

test('the frames of the runtime in a trace find nothing', () => {
  const texts = ['The process runs as an internal user', 'parseBill fails without items'];
  const trace = 'TypeError\n    at parseBill (a.js:3:1)\n    at process.run (node:internal/process/task_queues:95:5)';
  expect(found(texts, trace)).toEqual([texts[1]]);
});

describe('neighbours', () => {
  test('the memory after a matching question comes with it, marked as context', () => {
    const hits = hitsOf([...notes, 'Where is the spare key?', 'Under the blue pot', 'Call the dentist'], 'spare key');
    expect(hits.map(({ id, context }) => [id, context])).toEqual([
      ['m5', undefined],
      ['m6', true],
    ]);
  });

  test('count if they share words of the cue more often than by chance', () => {
    const story = ['Zorvan left', 'Zorvan sailed', 'Zorvan sank', 'Nobody knows why'];
    const others = Array.from({ length: 36 }, (_, at) => `filler ${at}`);
    const scattered = others.flatMap((text, at) => (at % 10 === 0 ? [story[at / 10]!, text] : [text]));
    const brought = (texts: string[]) =>
      spaceOf(texts)
        .recall({ text: 'Zorvan' }, { limit: 10, explain: true })
        .hits.map(({ parts }) => parts!.neighbours > 0);
    expect(brought([...others, ...story])).toEqual([true, true, true]);
    expect(brought(scattered)).toEqual([false, false, false]);
  });
});
