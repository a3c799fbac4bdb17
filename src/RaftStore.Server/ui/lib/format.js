const threeDigits = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });
const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });
const orDash = format => value => value == null ? '–' : format(value);

export const number = orDash(whole.format);
export const rate = orDash(compact.format);
export const count = (value, one, many = `${one}s`) => `${number(value)} ${value === 1 ? one : many}`;
export const latency = orDash(seconds => seconds >= 1 ? `${threeDigits.format(seconds)} s` : `${threeDigits.format(seconds * 1000)} ms`);

export const size = orDash(bytes => {
  const unit = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const scaled = bytes / 1024 ** unit;
  return `${(scaled < 100 ? threeDigits : whole).format(scaled)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][unit]}`;
});

export const duration = orDash(ms => {
  const s = Math.max(0, Math.floor(ms / 1000));
  const two = (large, largeUnit, small, smallUnit) => `${Math.floor(large)} ${largeUnit}${small >= 1 ? ` ${Math.floor(small)} ${smallUnit}` : ''}`;
  return s < 60 ? `${s} s` : s < 3600 ? two(s / 60, 'min', s % 60, 's') : s < 86400 ? two(s / 3600, 'h', s / 60 % 60, 'min')
    : two(s / 86400, 'd', s / 3600 % 24, 'h');
});

/** Reformats a duration of the API, such as "21500ms". */
export const apiDuration = orDash(text => duration(parseInt(text, 10) * { ms: 1, s: 1e3, m: 6e4, h: 36e5 }[text.replace(/\d+/, '')]));

export const ago = when => `${duration(Date.now() - Date.parse(when))} ago`;

/** The local time, with the date unless it is today. */
export function time(when) {
  const [date, now] = [new Date(when), new Date()];
  const year = date.getFullYear() === now.getFullYear() ? undefined : 'numeric';
  const day = date.toDateString() === now.toDateString() ? '' : `${date.toLocaleDateString('en', { year, month: 'short', day: 'numeric' })}, `;
  return day + date.toLocaleTimeString('en-GB');
}
