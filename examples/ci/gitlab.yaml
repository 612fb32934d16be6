# .gitlab-ci.yml: runs an application's tests in a Kontiki cluster in Docker-in-Docker. The runner must allow privileged containers.
# KONTIKI_IMAGE is Kontiki's image in your registry: docker load --input kontiki-image.tar, then tag and push it.
test:
  image: docker:27
  services: [docker:27-dind]
  variables:
    KUBECONFIG: $CI_PROJECT_DIR/kubeconfig
  script:
    - apk add kubectl
    # The job reaches the service as "docker", so the node gets that hostname too.
    - docker run -d --name kontiki --hostname docker --privileged -p 6443:6443 -p 80:80 $KONTIKI_IMAGE
    - until docker exec kontiki kontiki kubeconfig --server https://docker:6443 >"$KUBECONFIG"; do sleep 0.2; done
    - docker build -t web:test .
    - docker save web:test | docker exec -i kontiki kontiki image import -
    - kubectl apply -f manifests/
    - kubectl rollout status deployment/web --timeout=60s
