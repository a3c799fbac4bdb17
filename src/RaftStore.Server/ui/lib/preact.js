// Preact with htm's templates. A value in a template always becomes text or an attribute, never markup.
import { h } from '../vendor/preact/preact.js';
import htm from '../vendor/htm/htm.js';

export { render } from '../vendor/preact/preact.js';
export { useEffect, useErrorBoundary, useMemo, useRef, useState } from '../vendor/preact/hooks.js';
export const html = htm.bind(h);
