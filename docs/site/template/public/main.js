// docfx 2.81.0 requires every word of a query, but leaves words such as "a" and "with" out of its index. So "replace a dead node" would find nothing.
// Without its operators, the search ranks the pages by the words that they do have.
const postMessage = Worker.prototype.postMessage;
Worker.prototype.postMessage = function (message, ...rest) {
  postMessage.call(this, message?.q ? { ...message, q: message.q.replace(/[^\w']+/g, " ") } : message, ...rest);
};

export default {};
