{{ include "raftstore.services" . }}
