import { EventEmitter } from 'node:events';
import { setImmediate as turn } from 'node:timers/promises';
import { EngramError, ManualClock, nowMs, plusMs } from '@engram/kernel';
import { createHost } from '@engram/kernel/internal/node';
import { expect, test } from 'vitest';
import { decodeBatch, encodeBatch, queueBytesMax } from './batch.js';
import { encodeLine, encodeMessage } from './lines.js';
import { Peers } from './peers.js';

/** After a stall, every timer is late by as much. */
class StallingClock extends ManualClock {
  stalledMs = 0;

  now() {
    return plusMs(super.now(), this.stalledMs);
  }

  schedule(at, run) {
    return super.schedule(plusMs(at, -this.stalledMs), run);
  }
}

/** Runs a script on member `a` beside `b`, and returns what happens. A number lets milliseconds pass. */
async function story(script) {
  const [clock, news, events, fates] = [new StallingClock(), new EventEmitter(), [], {}];
  let [names, number, generation, questionId, handler, joined] = ['ab', 0, 1];
  const note = (text) => void events.push(text);
  const bus = {
    name: 'a',
    host: createHost({ clock, backgroundClock: clock }, { random: () => 0 }),
    members: {
      get reachable() {
        return [...names].map((name) => ({ name, generation }));
      },
      get: (name) => names.includes(name),
    },
    isUnconfirmed: (member) => fates.unconfirmed === member,
    drainWhile: (isSending) => (bus.isSending = isSending),
    on: (type, listener) => (news.on(type, listener), () => news.off(type, listener)),
    handle(given) {
      if (fates.topic) throw new EngramError('invalid_argument', 'taken');
      handler = given;
      return () => ((handler = undefined), note('released'));
    },
    async request(member, batch, { signal }) {
      if (fates[member] === 'hangs')
        return new Promise((resolve) => signal.addEventListener('abort', () => resolve(note('aborted'))));
      if (!names.includes(member)) throw new EngramError('unavailable', '');
      if (fates[member]) throw new EngramError(fates[member], '');
      for (const line of String(decodeBatch(batch).bytes).match(/.+/g) ?? ['{}']) {
        const { id = questionId, message, notice, value, error, isLast } = JSON.parse(line);
        questionId = id;
        if (notice?.kind === 'report' && fates.reports)
          note(`${notice.heard.map(({ seq }) => seq)}/${notice.keptUpMs}`);
        note(`${member}<${notice?.kind ?? message ?? value ?? error ?? 'check'}${isLast ? '.' : ''}`);
      }
    },
  };
  const receiver = {
    onError: ({ code, message }) => note(`!${code ?? message}`),
    onLoss: ({ untilMs, isAtStart }) =>
      note(`loss${untilMs ? ` until ${untilMs}` : ''}${isAtStart ? ' at start' : ''}`),
    onMessage(message, reply) {
      if (message === 'bad') throw new Error('bug');
      return reply ? reply('answer') : note(message);
    },
  };
  const question = {
    timeoutMs: 500,
    onReply: (value, member) => note(`${member}>${value}`),
    onDone: (member) => note(`${member} done`),
    onEnd: (error) => note(error?.message ?? 'end'),
  };
  const arrive = (from, line, at = ++number) =>
    handler(encodeBatch({ sender: 1, number: at, bytes: Buffer.isBuffer(line) ? line : encodeLine(line) }), { from });
  const peers = Peers.open(bus, 't', receiver);
  const steps = {
    members: (given) => (names = given),
    fate: (member, fate) => (fates[member] = fate),
    news: (type) => news.emit(type, { member: { name: 'b' } }),
    joining: () => (bus.joining = new Promise((resolve) => (joined = resolve))),
    joined: () => ((bus.joining = undefined), joined()),
    tell: (message = 'm') => peers.tell(message),
    ask: (timeoutMs = 500) => peers.ask('q', { ...question, timeoutMs: +timeoutMs }),
    unfit: () => (peers.tell(1n), peers.ask(1n, question)),
    half: () => peers.withMembers((others) => note(`[${others}]`), queueBytesMax / 2),
    reply: (from) => arrive(from, { replyTo: questionId, value: 1, isLast: false }),
    last: (from) => arrive(from, { replyTo: questionId, isLast: true }),
    error: (from) => arrive(from, { replyTo: questionId, error: 'bug' }),
    told: (from) => arrive(from, { message: from }, 1),
    asked: (message) => arrive('b', { message, id: 1 }),
    // Release 0.9.0 sends its notices with the further field `replyTo`.
    notice: (kind, ms) => arrive('b', { replyTo: -1, notice: { kind, emittedMsAgo: +ms, awayMs: +ms, member: ms } }),
    numbered: (seq) => arrive('c', encodeMessage('n', +seq)),
    report: (seq, keptUpMs, msAgo = 0) =>
      arrive('b', {
        notice: {
          kind: 'report',
          member: 'c',
          heard: [{ sender: 1, seq: +seq, msAgo: +msAgo, colour: 'red' }],
          keptUpMs: keptUpMs ? +keptUpMs : undefined,
          colour: 'red',
        },
      }),
    stallNotice: (kind, stall) => arrive('b', { notice: { kind, stall: +stall } }),
    invented: () => arrive('b', { colour: 'red' }),
    further: () => arrive('b', { message: 'm', colour: 'red' }),
    restart: () => generation++,
    stall: (ms) => (clock.stalledMs += Number(ms)),
    close: () => peers.close().then(() => note(`closed ${nowMs(clock)}`)),
    open: () => Peers.open(bus, 't', receiver),
    busy: () => note(bus.isSending()),
    timers: () => note(clock.pending),
  };
  for (const [step, ...args] of script.split(' ').map((each) => each.split(':'))) {
    steps[step]?.(...args);
    await turn();
    for (let ms = 0; ms < Number(step); ms += 100) await turn(clock.advance(100));
  }
  return events.join();
}

test.each([
  ['members:abc tell busy', 'b<m,c<m,false'],
  ['members:abc fate:b:hangs tell busy', 'c<m,true'],
  ['members:a news:left 10000 unfit', 'end'],
  ['ask busy reply:b last:b reply:b 200 timers', 'b<q,true,b>1,b done,end,1'],
  ['members:abc ask last:b reply:b news:dead last:c', 'b<q,c<q,b done,c done,end'],
  ['ask reply:x error:x error:b', 'b<q,b has failed: bug'],
  ['ask 900', 'b<q,b<check,b<check,timeout reached: b did not respond within 500 ms.'],
  ['ask fate:b:route_not_found 200', 'b<q,b done,end'],
  ...['left', 'restarted'].map((type) => [`fate:b:hangs ask news:${type} fate:b tell`, 'aborted,b done,end,b<met,b<m']),
  ['ask members:ac tell', 'b<q,b done,end,c<met,c<report,c<m'],
  ['ask members:abc tell', 'b<q,c<met,c<m,b<m'],
  ['fate:b:hangs tell members:ac tell', 'c<met,c<report,c<m'],
  ['asked:q asked:bad', 'b<answer.,b<Error: bug.,!bug'],
  ['invented further', 'm'],
  ['told:b told:c told:b', 'b,c'],
  ['told:x told:x told:b told:x', 'x,b'],
  ['members:a joining tell ask busy members:ab joined tell', 'true,b<m,b<q,b<m'],
  ['members:a joining ask joined', 'end'],
  ['joining half half half half joined', '!overloaded,[],[],[b],[b]'],
  ['fate:b:not_ready tell fate:b 100', 'b<m'],
])('an open server: "%s" leads to %s', async (script, expected) => {
  expect(await story(script)).toBe(expected);
});

test.each([
  ['members:a close', 'released,closed 0'],
  ['close tell 100', 'b<m,released,closed 100'],
  ['ask close 100 last:b 100 timers', 'b<q,b done,end,released,closed 200,0'],
  ['ask close last:b 100 timers', 'b<q,b done,end,released,closed 100,0'],
  ['ask:100 close 200', 'b<q,end,released,closed 100'],
  ['fate:b:hangs ask:9000 close 2000 busy 200', 'b done,end,true,aborted,released,closed 2200'],
  ['fate:b:hangs tell members:a close 2200', 'aborted,released,closed 0'],
  ['fate:b:hangs tell close 2000 open 200', 'closed 2200'],
  ['joining tell close 3000 joined 100', 'b<m,released,closed 3100'],
  ['ask close open 100 last:b', 'b<q,closed 100,b done,end'],
])('a server that closes: "%s" leads to %s', async (script, expected) => {
  expect(await story(script)).toBe(expected);
});

test.each([
  ['tell', 'b<m,released'],
  ['ask last:b', 'b<q,b done,released,end'],
  ['members:a tell', 'released'],
  ['members:a joining tell joined', 'released'],
  ['fate:topic:taken ask', '!invalid_argument,end'],
  ['fate:b:not_ready tell tell', '!shutting_down,released,released'],
  ['open told:b', 'b'],
])('a closed server: "%s" leads to %s', async (script, expected) => {
  expect(await story(`close 100 ${script}`)).toBe(`released,closed 100,${expected}`);
});

test.each([
  ['members:a news:dead tell busy 5000 members:ab 1000', 'false,b<m,b<was-away'],
  ['members:a ask 5000 members:ab 1000', 'end,b<q,b<was-away'],
  ['tell fate:unconfirmed:b members:a news:dead tell members:ab 1000', 'b<m,b<gap,b<m,b<was-away'],
  ['members:a news:left tell 5000 members:ac tell', 'c<m,c<m'],
  ['members:a news:left tell 11000 members:ac 1000', 'c<met'],
  ['members:a 32000 members:ab 1000', 'b<was-away'],
  ['11000 members:a tell 32000 members:ab 1000', 'b<met,b<was-away'],
  ['fate:b:unavailable tell 31000 fate:b 1000', '!unavailable,b<gap'],
  ['11000 members:a tell restart members:ab news:joined 1000', 'b<met'],
  ['members:a tell close', 'released,closed 0'],
  ['members:ac tell close 100', 'c<report,c<m,c<missed-by,released,closed 100'],
  ['members:abc notice:missed-by:c 1000', 'c<gap'],
  ['members:abc fate:b:hangs tell close 2200', 'c<m,aborted,c<missed-by'],
])('a sender keeps its lines, or says that it has not: "%s" leads to %s', async (script, expected) => {
  expect(await story(script)).toBe(expected);
});

test.each([
  ['members:a news:left tell:1 members:ac tell:2 members:acd tell:3', 'c<1,c<2,d<met,d<3,c<3'],
  ['members:a news:left tell:1 members:ac tell:2 members:a tell:3 members:ad 1000', 'c<1,c<2,d<met,d<3'],
  ['members:a news:left joining half half tell:1 members:ac joined', '!overloaded,[c],[c],c<met'],
  ['joining half half tell:1 joined tell:2', '!overloaded,[b],[b],b<gap,b<2'],
  ['tell:1 close members:abc tell:2', 'b<1,c<met,c<2,b<2'],
  ['members:a tell:1 close members:ab tell:2', 'released,closed 0,b<gap,b<2,released'],
  ['members:a close tell:1 members:ab tell:2', 'released,closed 0,released,b<gap,b<2,released'],
  ['fate:b:hangs tell:1 close 2200 fate:b tell:2', 'aborted,released,closed 2200,b<gap,b<2,released'],
  ['close 100 fate:topic:taken tell:1 fate:topic tell:2', 'released,closed 100,!invalid_argument,b<gap,b<2,released'],
])('no line follows a missed one without a notice: "%s" leads to %s', async (script, expected) => {
  expect(await story(script)).toBe(expected);
});

test.each([
  ['notice:gap', 'loss'],
  ['notice:of-a-later-release', ''],
  ['9000 notice:met:0', 'loss until 9000 at start'],
  ['12000 notice:met:3000', 'loss until 9000 at start'],
  ['12000 notice:met:1000', 'loss until 11000'],
  ['notice:was-away:5000 16000', ''],
  ['members:abc 1000 members:ab notice:was-away:5000 16000', 'b<report,loss'],
  ['members:abc 1000 members:ab 40000 notice:was-away:5000 16000', 'b<report'],
  ['members:abc 1000 members:ab notice:was-away:5000 5000 members:abc 11000', 'b<report,c<was-away'],
  ['stall:5000 16000', 'b<stalled'],
  ['stall:5000 members:a news:left 16000', 'loss'],
  ['members:a news:left 16000', ''],
  ['stall:300 1000 members:a news:left 16000', 'b<stalled'],
  ['stall:300 1000 members:a news:dead 16000', 'b<stalled,loss'],
  ['stall:300 1000 members:a news:restarted 16000', 'b<stalled,loss'],
  ['stall:300 1000 restart news:restarted 1000 members:a news:left 16000', 'b<stalled,loss'],
  ['stall:1500 1000 members:a news:left 16000', 'b<stalled,loss'],
  ['stall:900 1000 stall:900 1000 members:a news:left 16000', 'b<stalled,b<stalled,loss'],
  ['stall:300 1000 5000 stall:300 1000 members:a news:left 16000', 'b<stalled,b<stalled'],
  ['stall:1500 1000 5000 stall:300 1000 members:a news:left 16000', 'b<stalled,b<stalled,loss'],
])('whether clients must reconnect: "%s" leads to %s', async (script, expected) => {
  expect(await story(script)).toBe(expected);
});

test.each([
  ['numbered:1 members:ab 1000 report:2 4000', 'n,b<report'],
  ['numbered:1 members:ab 1000 report:2 report:2 16000', 'n,b<report,loss until 2000 at start'],
  ['numbered:2 members:ab 1000 report:2 16000', 'n,b<report'],
  ['numbered:3 members:ab 1000 report:2 16000', 'n,b<report'],
  ['report:2 16000', ''],
  ['members:ab 1000 report:2 3000 members:abc numbered:2 16000', 'b<report,n,c<was-away'],
  ['members:ab 1000 report:2::9000 16000', 'b<report'],
  ['stall:4000 1000 members:ab 16000', 'b<stalled,c<stalled,b<report,loss'],
  ['stall:300 1000 members:ab 16000', 'b<stalled,c<stalled,b<report,loss'],
  ['stall:4000 1000 members:ab report:0:9000 16000', 'b<stalled,c<stalled,b<report'],
  ['stall:4000 1000 members:ab report:0:1000 16000', 'b<stalled,c<stalled,b<report,loss'],
  ['stall:4000 1000 members:ab report:0 16000', 'b<stalled,c<stalled,b<report,loss'],
  ['stall:4000 22000 members:ab 16000', 'b<stalled,c<stalled,b<report'],
  ['stall:4000 1000 stallNotice:caught-up:1 members:ac 16000', 'b<stalled,c<stalled,c<report'],
  ['stall:4000 1000 stallNotice:caught-up:0 members:ac 16000', 'b<stalled,c<stalled,c<report,loss'],
  ['members:ab notice:was-away:5000 report:0:60000 16000', 'b<report'],
  ['stallNotice:stalled:1', 'b<caught-up'],
  ['fate:reports:on numbered:7 members:ab 1000', 'n,7/2000,b<report'],
  ['fate:reports:on told:c members:ab 1000', 'c,/undefined,b<report'],
  ['fate:reports:on stall:4000 members:ab news:joined', '/undefined,b<report'],
  ['fate:b:unavailable members:ab 32000 fate:b 1000', ''],
])('when a third member goes: "%s" leads to %s', async (script, expected) => {
  expect(await story(`members:abc 1000 ${script}`)).toBe(expected);
});

test('a topic has one open server', async () => {
  await expect(story('open')).rejects.toThrow('use another topic');
});
