# The bar at the top of the site. The sidebar is site/toc.yml.
- name: Documentation
  href: site/
  topicHref: index.md
- name: HTTP API
  href: http-api.md
- name: .NET API
  href: api/
  topicHref: api/RaftStore.Client.yml
