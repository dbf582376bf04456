import { analyse } from '@engram/memory/internal/core';
import { expect, test } from 'vitest';
import { restating, wordingOf } from './restated.js';

const termsOf = (text: string) => analyse(text).terms;
const filler = ' lime slate birch copper otter wagon flute ';

test.each([
  ['The landlord charges 12 500 a quarter', 'What does the landlord want? 12,500 each quarter.', true],
  ['The landlord charges 12 500 a quarter', 'When does the landlord charge for the quarter?', false],
  ['The staging database listens on port 5433', 'The staging database listens on port 6544', false],
  ['Ines joins the company in spring.\nMatters for: staff, hiring', 'ines is joining the company this spring', true],
  ['Hiring is frozen. Ines leaves the Lisbon office in spring.', 'Ines leaves the Lisbon office in spring', true],
  ['Ines leaves the company in spring', ['Ines', 'leaves', 'company', 'spring'].join(filler), false],
  ['Ines leaves the company', `Ines${filler}company${filler}Ines leaves the company`, true],
  ['客户每年支付四万八千元', '记住，客户每年支付四万八千元。', true],
  ['OpenTofu replaces CloudFormation', 'opentofu replaces cloudformation', true],
  ['Tabs', 'Tabs', false],
])('%j in %j: %s', (fact, text, isRestated) =>
  expect(restating(text, termsOf)(wordingOf(fact, termsOf))).toBe(isRestated),
);
