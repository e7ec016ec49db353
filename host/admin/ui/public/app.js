/* Written by `npm run build`. licenses.txt has the licenses of the libraries. */
var $e,Vi,Sf,En,Gr,Ml,Ui,Tl,ji,Kr,qr,zi,Jo=Symbol.for("pv"),Al={},Ll=[],xf=/^m(i|n|o|s|text|space)$/,Wi=Array.isArray,Jr=Ll.slice,Gn=Object.assign;function Wn(e){e&&e.parentNode&&e.remove()}function Gi(e,t,n){var o,l,r,s={},a=arguments.length;for(r in t)r=="key"?o=t[r]:r=="ref"&&typeof e!="function"?l=t[r]:s[r]=t[r];return a>2&&(s.children=a>3?Jr.call(arguments,2):n),Ko(e,s,o,l,null)}function Ko(e,t,n,o,l){var r={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:Jo,__v:l||++Vi,__i:-1,__u:0};return!l&&$e.vnode&&$e.vnode(r),r}function Pl(e){return e.children}function Cl(e,t){this.props=e,this.context=t,this.__g=0}function qn(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&qn(e.__,e.__i+1)}function Yr(e){(8&e.__g||(e.__g|=8,En.push(e),Ml++))&&Gr==$e.debounceRendering||((Gr=$e.debounceRendering)||queueMicrotask)(qi)}function qi(){try{for(var e,t,n,o,l,r,s,a=1;En.length;)if($e.__k&&$e.__k(),En.length>a&&En.sort(Ui),e=En.shift(),a=En.length,e&&8&e.__g&&(l=e.__P)&&(o=(t=e.__v).__e,r=[],s=[],(n=Gn({constructor:Jo},t)).__v=t.__v+1,$e.vnode&&$e.vnode(n),Qr(l,n,t,e.__n,l.namespaceURI,32&t.__u?[o]:null,r,o||qn(t),32&t.__u,s),n.__v=t.__v,n.__.__k[n.__i]=n,Qi(r,n,s),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.some(function(u){return u&&(n.__e=u.__e)})}finally{(Ml=En.length)&&(Gr||queueMicrotask)(qi)}}function Yi(e,t,n,o,l,r,s,a,u,d,h){var $,_,g,y,C,T,L,b=o.__k||Ll;for(Wi(t)||(t=[t]),u=kf(n,t,b,u,T=t.length),$=0;$<T;$++)(g=n.__k[$])!=null&&(_=~g.__i&&b[g.__i]||Al,g.__i=$,L=Qr(e,g,_,l,r,s,a,u,d,h),y=g.__e,(_.ref!=g.ref||8&_.__u)&&(_.ref&&Zr(_.ref,null,g,_),g.ref&&h.push(g.ref,g.__c||y,g)),C=C||y,!(4&g.__u)||g.__v&&u&&u==_.__e&&typeof g.type=="function"?typeof g.type=="function"&&L!==void 0?u=L:y&&(u=y.nextSibling):u=Ki(g,u,e,!_.__v),_.__&&(_.__=_.__e=null),g.__u&=-21);return n.__e=C,u}function kf(e,t,n,o,l){var r,s,a,u,d,h,$,_,g,y=n.length,C=y,T=0,L=0,b=e.__k=Array(l);for(r=0;r<l;r++)(s=t[r])!=null&&typeof s!="boolean"&&typeof s!="function"?(typeof s!="object"||s.constructor===String?s=b[r]=Ko(null,s):Wi(s)?s=b[r]=Ko(Pl,{children:s}):s.constructor===Jo&&s.__b?s=b[r]=Ko(s.type,s.props,s.key,s.ref,s.__v):b[r]=s,u=r+T,s.__=e,s.__b=e.__b+1,a=null,~(d=s.__i=Tf(s,n,u,C))&&(C--,(a=n[d])&&(a.__u|=2)),a&&a.__v?(s.__u|=16,d==u-1?T--:d==u+1?T++:d!=u&&(d>u?T--:T++,L=1)):(~d||(l>y?T--:l<y&&T++),typeof s.type!="function"&&(s.__u|=4))):b[r]=null;if(L){for(h=[],$=[],r=0;r<l;r++)if((s=b[r])&&16&s.__u){for(T=0,_=h.length;T<_;)h[g=T+_>>1]<s.__i?T=g+1:_=g;h[T]=s.__i,$[r]=T+1}for(T=h.length;r--;)$[r]&&($[r]==T?T--:b[r].__u|=4)}if(C)for(r=0;r<y;r++)!(a=n[r])||2&a.__u||(a.__e==o&&(o=qn(a)),Xr(a,a));return o}function Ki(e,t,n,o){var l,r,s,a,u;if(typeof e.type=="function"){if(e.props.__P)return t;if(l=e.__k)for(r=0;r<l.length;r++)(s=l[r])&&(s.__=e,t=Ki(s,t,n,!1));return t}for(t&&!t.parentNode&&(t=qn(e))&&!t.parentNode&&(t=null),a=e.__e,u=t;u&&u.nodeType==8;)u=u.nextSibling;for(a!=u&&(!o&&n.moveBefore&&a.parentNode?n.moveBefore(a,t):n.insertBefore(a,t||null)),t=a;(t=t&&t.nextSibling)&&t.nodeType==8&&!t.data.startsWith("$s"););return t}function Tf(e,t,n,o){var l,r=e.key,s=e.type,a=t[n],u=a&&!(2&a.__u);if(a===null&&r==null||u&&r==a.key&&s==a.type)return n;if(o>(u?1:0)){for(l=n-1;l>=0;l--)if((a=t[l])&&!(2&a.__u)&&r==a.key&&s==a.type)return l;for(l=n+1;l<t.length;l++)if((a=t[l])&&!(2&a.__u)&&r==a.key&&s==a.type)return l}return-1}function Bi(e,t,n){n==null&&(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function kl(e,t,n,o,l){var r,s;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.cssText=o=""),o)for(t in o)n&&t in n||Bi(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||Bi(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(s=qr[t]||(qr[t]=Cf(t)),(e.__a||(e.__a={}))[t]=Kr,r=t!=(t=t.replace(ji,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),n?e.addEventListener(t,s,r):e.removeEventListener(t,s,r));else{if(l=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!="width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function Cf(e){return function(t){var n=this.__e;if(n){if(n=n[e],t[Tl]==null)t[Tl]=Kr++;else if(t[Tl]<this.__a[e])return;return n($e.event?$e.event(t):t)}}}function Qr(e,t,n,o,l,r,s,a,u,d){var h,$,_,g,y,C,T,L,b,A,x,Q,R,X,W,te,z,M,G=t.type;if(t.constructor!==Jo)return null;128&n.__u&&(u=32&n.__u,h=n.__c.__z)&&(t.__u|=u,$=r=[],h.nodeType==8?a=El(h,r):r.push(h),a=r[0]||a),(h=$e.__b)&&h(t);e:if(typeof G=="function"){_=s.length;try{if(L=t.props,b=(h=G.prototype)&&h.render,A=(h=G.contextType)&&o[h.__c],x=h?A?A.props.value:h.__:o,(g=n.__c)?(t.__c=g,2&g.__g&&(g.__g|=1)):(b?t.__c=g=new G(L,x):(t.__c=g=new Cl(L,x),g.constructor=G,g.render=Mf),A&&A.sub(g),g.state||(g.state={}),g.__n=o,g.__g|=8,g.__h=[],g.__k=[]),b&&(g.__s||(g.__s=g.state),G.getDerivedStateFromProps&&(g.__s==g.state&&(g.__s=Gn({},g.__s)),Gn(g.__s,G.getDerivedStateFromProps(L,g.__s)))),y=g.props,C=g.state,g.__v=t,n.__c){if(L!==y&&b&&!G.getDerivedStateFromProps&&g.componentWillReceiveProps&&g.componentWillReceiveProps(L,x),t.__v==n.__v&&!(8&g.__g)||!(4&g.__g)&&g.shouldComponentUpdate&&g.shouldComponentUpdate(L,g.__s,x)===!1){t.__v!=n.__v&&(g.props=L,g.state=g.__s,g.__g&=-9),t.__e=n.__e,t.__k=n.__k,t.__k.some(function(D){D&&(D.__=t)}),Ll.push.apply(g.__h,g.__k),g.__k=[],g.__h.length&&s.push(g),a=qn(n);break e}g.componentWillUpdate&&g.componentWillUpdate(L,g.__s,x),b&&g.componentDidUpdate&&g.__h.push(function(){g.componentDidUpdate(y,C,T)})}else b&&!G.getDerivedStateFromProps&&g.componentWillMount&&g.componentWillMount(),b&&g.componentDidMount&&g.__h.push(g.componentDidMount);g.context=x,g.props=L,g.__P=e,g.__g&=-5,Q=$e.__r,R=b?1:25;do g.__g&=-9,Q&&Q(t),h=g.render(g.props,g.state=g.__s,g.context);while(8&g.__g&&--R);b&&(Ll.push.apply(g.__h,g.__k),g.__k=[]),g.state=g.__s,g.getChildContext&&(o=Gn({},o,g.getChildContext())),b&&n.__c&&g.getSnapshotBeforeUpdate&&(T=g.getSnapshotBeforeUpdate(y,C)),X=h&&h.type===Pl&&h.key==null?h.props.children:h,L.__P&&(h=a,l=(e=L.__P).namespaceURI,u=r=null,n.props&&n.props.__P!=e&&(n.__k.some(function(D){D&&Xr(D,D)}),n.__k=null),a=n.__k&&qn(n,0)),a=Yi(e,X,t,n,o,l,r,s,a,u,d),L.__P&&(t.__e=null,a=h),t.__u&=-161,$&&$.some(Wn),g.__h.length&&s.push(g),1&g.__g&&(g.__g&=-4)}catch(D){if(s.length=_,t.__v=null,u||r)if(D&&D.then){if(t.__u|=128|u,r){for(~(z=r.indexOf(a||void 0))||(z=r.length);(M=r[z-1])&&M.nodeType==8;)z--;for(;z<r.length;z++)if(M=r[z])if(r[z]=null,W){if(M==te)break}else{if(M.nodeType!=8)break;M.data.startsWith("$s")&&(te=El(W=M))}}if(!W){for(;a&&a.nodeType==8&&a.nextSibling;)a=a.nextSibling;W=a}(h=El(W=t.__c.__z||(t.__c.__z=W)))?(t.__e=W,a=h):t.__e=a,a=a&&a.nextSibling}else r&&r.some(Wn);else t.__e=n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(K){K&&(K.__=t)}),D&&D.then||Ji(t),(h=n.__c)&&h.__v!=t&&((t.__c=h).__v=t),$e.__e(D,t,n)}}else a=t.__e=Ef(n.__e,t,n,o,l,r,s,u,d,e);return(h=$e.diffed)&&h(t),a}function El(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function Ji(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(Ji))}function Qi(e,t,n){for(var o=0;o<n.length;)Zr(n[o++],n[o++],n[o++]);$e.__c&&$e.__c(t,e),e.some(function(l){try{e=l.__h,l.__h=[],e.some(function(r){r.call(l)})}catch(r){$e.__e(r,l.__v)}})}function Ef(e,t,n,o,l,r,s,a,u,d){var h,$,_,g,y,C,T,L,b=n.props||Al,A=t.props,x=t.type;if(x=="svg"?l="http://www.w3.org/2000/svg":x=="math"?l="http://www.w3.org/1998/Math/MathML":l||(l="http://www.w3.org/1999/xhtml"),r){for(h=0;h<r.length;h++)if((y=r[h])&&(x?y.localName==x:y.nodeType==3)){e=y,r[h]=null;break}}if(!e){if(L=d.ownerDocument||document,!x)return L.createTextNode(A);e=L.createElementNS(l,x,A.is?A:d),a&&($e.__m&&$e.__m(t,r),a=!1),r=null}if(x){if(d=x=="template"&&e.content||e,r=x=="textarea"&&A.defaultValue!=null?null:r&&Jr.call(d.childNodes),!a&&r)for(b={},h=0;h<e.attributes.length;h++)b[(y=e.attributes[h]).name]=y.value;for(h in b)y=b[h],h=="dangerouslySetInnerHTML"?_=y:h=="children"||h in A||h=="value"&&"defaultValue"in A||h=="checked"&&"defaultChecked"in A||kl(e,h,null,y,l);for(h in A)y=A[h],h=="children"?g=y:h=="dangerouslySetInnerHTML"?$=y:h=="value"?C=y:h=="checked"?T=y:a&&typeof y!="function"||b[h]===y||kl(e,h,y,b[h],l);$?(a||_&&($.__html==_.__html||$.__html==e.innerHTML)||(e.innerHTML=$.__html),t.__k=[]):(_&&(e.textContent=""),(x=="foreignObject"||l=="http://www.w3.org/1998/Math/MathML"&&xf.test(x))&&(l="http://www.w3.org/1999/xhtml"),Yi(d,g,t,n,o,l,r,s,r?r[0]:n.__k&&qn(n,0),a,u),r&&r.some(Wn)),a&&x!="textarea"||(h="value",x=="progress"&&C==null?e.removeAttribute(h):C==null||C===e[h]&&(x!="progress"||C)||kl(e,h,C,b[h],l),h="checked",T!=null&&T!=e[h]&&kl(e,h,T,b[h],l))}else b===A||a&&e.data==A||(e.data=A);return e}function Zr(e,t,n,o){try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(l){$e.__e(l,n)}}function Xr(e,t,n){var o,l,r,s;if($e.unmount&&$e.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||Zr(o,null,t,e),o=e.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(a){$e.__e(a,t)}o.__P=o.__n=null}if(o=e.__k)for(s=0;s<o.length;s++)o[s]&&Xr(o[s],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.__c)&&(o=o.__z)&&(l=El(o,r=[]))&&(o==e.__e&&r.some(Wn),Wn(l),Wn(o)),Wn(e.__e)),e.__e=e.__c=e.__=null}function Mf(e,t,n){return this.constructor(e,n)}function Zi(e,t){var n,o,l,r;$e.__&&$e.__(e,t),t.nodeType==9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=Ko(Pl,{children:[e]}),l=[],r=[],Qr(t,t.__k,o||Al,Al,t.namespaceURI,o?null:t.firstChild?Jr.call(t.childNodes):null,l,o?o.__e:t.firstChild,n,r),Qi(l,t.__k,r),t.__k.props.children=null}function Xi(e){function t(n){var o,l;return this.getChildContext||(o=new Set,(l={})[t.__c]=this,this.getChildContext=function(){return l},this.shouldComponentUpdate=function(r){this.props.value!=r.value&&o.forEach(function(s){s.__g|=4,Yr(s)})},this.sub=function(r){o.add(r);var s=r.componentWillUnmount;r.componentWillUnmount=function(){o.delete(r),s&&s.call(r)}}),n.children}return t.__c="__cC"+zi++,t.__=e,t.Provider=(t.Consumer=function(n,o){return n.children(o)}).contextType=t,t}$e={__e:function(e,t,n,o){for(var l,r,s;t=t.__;)if((l=t.__c)&&(t=l.__v)&&!(1&l.__g)){l.__g|=4;try{if((s=(r=l.constructor)&&r.getDerivedStateFromError)&&l.setState(r.getDerivedStateFromError(e)),l.componentDidCatch&&(l.componentDidCatch(e,o||{}),s=1),s&&8&l.__g)return void(l.__g|=2)}catch(a){e=a}}throw Ml=0,e}},Vi=0,Sf=function(e){return e!=null&&e.constructor===Jo},Cl.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=Gn({},this.state)),typeof e=="function"&&(e=e(Gn({},n),this.props)),e&&(Gn(n,e),this.__v&&(t&&this.__k.push(t),Yr(this)))},Cl.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),Yr(this))},Cl.prototype.render=Pl,En=[],Ml=0,Ui=function(e,t){return e.__v.__b-t.__v.__b},Tl=Symbol(),ji=/(PointerCapture)$|Capture$/i,Kr=0,qr={},zi=0;var ia,et,ea,es=Object.is,Dl=0,aa=[],Nl=[],Qe=$e,ta=Qe.__r,na=Qe.diffed,oa=Qe.__c,la=Qe.unmount;function Co(e){var t=ia++;Qe.__h&&Qe.__h(et,t,Dl||e),Dl=0;var n=et.__H||(et.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function q(e){return Dl=1,Af(da,e)}function Af(e,t,n){var o,l=Co(2);return l.t=e,l.__c||(l.__=[n?n(t):da(void 0,t),function(r){var s=(l.__N||l.__)[0],a=l.t(s,r);es(s,a)||(l.__N=[a,l.__[1]],l.__c.setState({}))}],l.__c=et,et.__f||(et.__f=!0,et.shouldComponentUpdate=(o=et.shouldComponentUpdate,function(r,s,a){var u=this.__H;if(!u)return!0;var d=!1,h=this.props!=r;if(u.__.some(function(_){_.__N&&(d=!0,es(_.__[0],_.__N[0])||(h=!0))}),o){var $=o.call(this,r,s,a);return d?$||h:$}return!d||h}))),l.__}function dt(e,t){var n=Co(3);!Qe.__s&&ns(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,et.__H.__h.push(n))}function tt(e,t){var n=Co(4);!Qe.__s&&ns(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,et.__h.push(n))}function pt(e){return Dl=5,gn(function(){return{current:e}},[])}function gn(e,t){var n=Co(7);return ns(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function ca(e){var t=et.context[e.__c],n=Co(9);return n.c=e,t?(n.__==null&&(n.__=!0,t.sub(et)),t.props.value):e.__}function ua(e){var t=Co(10),n=q();return t.__=e,et.componentDidCatch||(et.componentDidCatch=function(o,l){t.__&&t.__(o,l),n[1](o)}),[n[0],function(){return n[1]()}]}function fa(e){for(var t,n=[],o=function(){try{Qo(t)}catch(l){e?Qe.__e(l,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw l},n.push(t))}};t=Nl.shift();)o();Nl=n}function Lf(){var e;do for(fa(1);e=aa.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(Qo),t.__h.some(ts),t.__h=[]}catch(n){t.__h=[],Qe.__e(n,e.__v)}}while(Nl.length)}Qe.__k=fa,Qe.__r=function(e){ta&&ta(e);var t=e.__c,n=t.__H;n&&(et==t?t.__h=[]:(n.__h.some(Qo),n.__h.some(ts)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=void 0})),et=t,ia=0},Qe.diffed=function(e){na&&na(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&sa(aa.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),et=null},Qe.__c=function(e,t){t.some(function(n){try{n.__h.some(Qo),n.__h=n.__h.filter(function(o){return!o.__||ts(o)})}catch(o){n.__h=[function(){throw o}]}}),oa&&oa(e,t)},Qe.unmount=function(e){la&&la(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(l){try{if(l.__P&&l.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.__;n=n&&n.__c}l.__P=n,sa(Nl.push(l))}else Qo(l)}catch(r){t=r}}),o.__H=void 0,t&&Qe.__e(t,o.__v))};var ra=typeof requestAnimationFrame=="function";function Pf(e){var t=function(){clearTimeout(n),ra&&cancelAnimationFrame(o),setTimeout(e)},n=setTimeout(t,35),o=ra&&requestAnimationFrame(t)}function sa(e){e!=1&&ea==Qe.requestAnimationFrame||((ea=Qe.requestAnimationFrame)||Pf)(Lf)}function Qo(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function ts(e){e.__c=e.__()}function ns(e,t){return!e||e.length!=t.length||t.some(function(n,o){return!es(n,e[o])})}function da(e,t){return typeof t=="function"?t(e):t}var os=`pumphouse-token:${location.pathname}`,pa=["read","deploy","operate"],Ol={token:is(e=>e.getItem(os))},ls=()=>{},rs=Xi();function Zo(){return Ol.token}function Rl(e){is(t=>t.setItem(os,e)),ls(Ol={token:e})}function Yn(e){is(t=>t.removeItem(os)),ls(Ol={reason:e})}function ma(){let[e,t]=q(Ol);return tt(()=>{ls=t},[]),e}function ss(e){let t=ca(rs);if(e&&pa.indexOf(t.role)<pa.indexOf(e))return`needs the role ${e}; your token has the role ${t.role}`}function is(e){try{return e(sessionStorage)}catch{return null}}var Df=1e4,Nf="The host no longer accepts your token. It was revoked or replaced.",Il=class extends Error{constructor(t,n){super(n),this.status=t}get isTemporary(){return this.status===0||this.status===429||this.status>=500}};function Ct(e,...t){return String.raw(e,...t.map(encodeURIComponent))}function Et(e,t){let n=new URLSearchParams(Object.entries(t).filter(([,o])=>o));return n.toString()?`${e}?${n}`:e}function Mn(e){let[t,n]=e.split("/");return Ct`v1/handlers/${t}/${n}`}function Ft(e,t){return Bt("GET",e,{signal:t})}async function Bt(e,t,n={}){let{token:o=Zo()}=n,{status:l,text:r}=await Of(e,t,{...n,token:o});if(l===401&&o&&o===Zo()&&Yn(Nf),l===204)return null;let s=Rf(r);if(l<300&&s)return s;throw new Il(l,s?.detail??`unexpected answer with status ${l}`)}async function Of(e,t,{token:n,body:o,signal:l,timeoutMs:r=Df}){let s=AbortSignal.timeout(r),a={From:"web-ui"};n&&(a.Authorization=`Bearer ${n}`),o&&(a["Content-Type"]="application/json");try{let u=await fetch(t,{method:e,headers:a,body:o&&JSON.stringify(o),cache:"no-store",signal:l?AbortSignal.any([l,s]):s});return{status:u.status,text:await u.text()}}catch{let u=s.aborted?"didn't answer in time":"can't be reached";throw new Il(0,`the host ${u}`)}}function Rf(e){try{return JSON.parse(e)}catch{return null}}function Kn(){(document.querySelector("dialog[open] h2")??document.querySelector("h1"))?.focus({preventScroll:!0})}function ha(){let e=null;addEventListener("focusin",n=>e=n.target),addEventListener("pointerdown",()=>e=null),new MutationObserver(()=>{!e||document.activeElement!==document.body||(e.isConnected?e.focus({preventScroll:!0}):Kn())}).observe(document.body,{childList:!0,subtree:!0})}var If=new Intl.NumberFormat("en-US",{maximumFractionDigits:1}),Hf=new Intl.NumberFormat("en-US",{notation:"compact"}),$a={hour:"2-digit",minute:"2-digit",hourCycle:"h23"},Ff={...$a,second:"2-digit"},Bf=new Intl.DateTimeFormat("en-US",$a),Vf=new Intl.DateTimeFormat("en-US",{...Ff,month:"short",day:"numeric"}),as=["B","KiB","MiB","GiB"],F=e=>If.format(e),ga=e=>Hf.format(e),Hl=e=>Bf.format(e),_a=e=>Vf.format(e),vt=e=>e.reduce((t,n)=>t+n,0),Jn=e=>e.slice(0,12),wt=e=>e.charAt(0).toUpperCase()+e.slice(1);function xe(e,t,n=`${t}s`){return`${F(e)} ${e===1?t:n}`}function Fe(e){return xe(e,"dead letter")}function Fl(e){return e>0&&e<.1?"<0.1/s":`${F(e<10?e:Math.round(e))}/s`}function cn(e){return e<120?`${Math.max(0,Math.floor(e))} s`:e<7200?`${Math.floor(e/60)} min`:`${F(Math.floor(e/3600))} h`}function cs(e){return e>=1?`${F(e)} s`:`${(1e3*e).toFixed(e<.01?2:0)} ms`}function An(e){let t=Math.max(0,as.findLastIndex((n,o)=>e>=1024**o));return`${F(e/1024**t)} ${as[t]}`}function va(e){let[,t,n]=e.match(/^([\d.]+) ?(B|[KMG]iB)$/)??[];return t*1024**as.indexOf(n)}function wa(e,t){if(e.length<=t)return e;let n=Math.floor(t/2),o=Xo(e,e.length-n);return`${e.slice(0,Xo(e,n))}\u2026${e.slice(o)}`}function Xo(e,t){return e.codePointAt(t-1)>65535?t-1:t}var ba=function(e,t,n,o){var l;t[0]=0;for(var r=1;r<t.length;r++){var s=t[r++],a=t[r]?(t[0]|=s?1:2,n[t[r++]]):t[++r];s===3?o[0]=a:s===4?o[1]=Object.assign(o[1]||{},a):s===5?(o[1]=o[1]||{})[t[++r]]=a:s===6?o[1][t[++r]]+=a+"":s?(l=e.apply(a,ba(e,a,n,["",null])),o.push(l),a[0]?t[0]|=2:(t[r-2]=0,t[r]=l)):o.push(a)}return o},ya=new Map;function Sa(e){var t=ya.get(this);return t||(t=new Map,ya.set(this,t)),(t=ba(this,t.get(e)||(t.set(e,t=(function(n){for(var o,l,r=1,s="",a="",u=[0],d=function(_){r===1&&(_||(s=s.replace(/^\s*\n\s*|\s*\n\s*$/g,"")))?u.push(0,_,s):r===3&&(_||s)?(u.push(3,_,s),r=2):r===2&&s==="..."&&_?u.push(4,_,0):r===2&&s&&!_?u.push(5,0,!0,s):r>=5&&((s||!_&&r===5)&&(u.push(r,0,s,l),r=6),_&&(u.push(r,_,0,l),r=6)),s=""},h=0;h<n.length;h++){h&&(r===1&&d(),d(h));for(var $=0;$<n[h].length;$++)o=n[h][$],r===1?o==="<"?(d(),u=[u],r=3):s+=o:r===4?s==="--"&&o===">"?(r=1,s=""):s=o+s[0]:a?o===a?a="":s+=o:o==='"'||o==="'"?a=o:o===">"?(d(),r=1):r&&(o==="="?(r=5,l=s,s=""):o==="/"&&(r<5||n[h][$+1]===">")?(d(),r===3&&(u=u[0]),r=u,(u=u[0]).push(2,0,r),r=0):o===" "||o==="	"||o===`
`||o==="\r"?(d(),r=2):s+=o),r===3&&s==="!--"&&(r=4,u=u[0])}return d(),u})(e)),t),arguments,[])).length>1?t:t[0]}var f=Sa.bind(Gi);var xa=2e3,Qn=5e3,Uf=6e3,jf=3,Bl=new Set;function _n(){Bl.forEach(e=>e.restart())}document.addEventListener("visibilitychange",()=>{document.hidden||Bl.forEach(e=>e.wake())});function Oe(e,{intervalMs:t=xa,load:n,keepsData:o}={}){let[l,r]=q({}),s=pt();return s.current=n??(a=>Ft(e,a)),dt(()=>{if(!e)return;let a=new us((u,d)=>s.current(u,d),t,u=>r(d=>({...d.address===e||o?d:{},...u,address:e})));return Bl.add(a),a.restart(),()=>{Bl.delete(a),a.stop()}},[e,t]),l.address===e||o?l:{}}function ka({data:e,error:t,staleAt:n}){return!!e&&!t&&Date.now()<n}function Vl(){let[,e]=q();dt(()=>{let t=()=>document.hidden||e(Date.now()),n=setInterval(t,1e3);return document.addEventListener("visibilitychange",t),()=>{clearInterval(n),document.removeEventListener("visibilitychange",t)}},[])}var us=class{#t;#n;#o;#e=!1;constructor(t,n,o){Object.assign(this,{load:t,intervalMs:n,onChange:o})}stop(){clearTimeout(this.#t),this.#n?.abort()}wake(){this.#e&&this.restart()}async restart(){this.stop();let{signal:t}=this.#n=new AbortController,n=Date.now();this.#e=!1;try{let o=await this.load(t,this.#o);t.aborted||this.#r(o,Date.now()-n)}catch(o){t.aborted||this.#s(o)}}#r(t,n){let o=Math.max(this.intervalMs,n*jf),l=Date.now();this.#o=t,this.onChange({data:t,error:null,updatedAt:l,staleAt:l+o+Uf}),this.intervalMs&&this.#l(o)}#s(t){this.onChange({error:t}),(this.intervalMs||t.isTemporary)&&this.#l(xa)}#l(t){this.#t=setTimeout(()=>{this.#e=document.hidden,this.#e||this.restart()},t)}};var se={overview:"#/",groups:(e={})=>Et("#/dead-letters",e),list:e=>Et("#/dead-letters/list",e),deadLetter:(e,t)=>Et(Ct`#/dead-letters/${e}`,t),handlers:"#/handlers",handler:e=>`#/handlers/${e.split("/").map(encodeURIComponent).join("/")}`};function Ta(){let[e,t]=q(location.hash);tt(()=>{let r=()=>t(location.hash);return addEventListener("hashchange",r),()=>removeEventListener("hashchange",r)},[]);let[,n,o]=e.match(/^#?\/?([^?]*)\??(.*)$/s),l=n.split("/").filter(Boolean).map(Ca);return{path:n,segments:l,query:new URLSearchParams(o)}}function fs(){if(!location.hash.startsWith("#code="))return null;let e=Ca(location.hash.slice(6));return history.replaceState(null,"",se.overview),e}function Ca(e){try{return decodeURIComponent(e)}catch{return e}}function Vt(e){return e.endsWith("/*")}function Eo(e){return e.split("/")[0]}function un({handler:e,handlers:t=[]}){return Vt(e)?t.map(n=>n.handler):[e]}var Ul=/((?:(?![ \n\t])[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800])+)/u,zf=/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g;function Ea(e){return Array.from(e,t=>`\\u{${t.codePointAt(0).toString(16)}}`).join("")}function el(e){return new TextEncoder().encode(e)}function Ma(e){if(e.body_base64==null)return el(e.body??"");let t=atob(e.body_base64);return new Uint8Array(t.length).map((n,o)=>t.charCodeAt(o))}function Aa(e){return btoa(Array.from(e,t=>String.fromCharCode(t)).join(""))}function ds(e){return e.toString(16).padStart(2,"0")}function La(e,t,n){let o=r=>r>=32&&r<127?String.fromCharCode(r):".",l=[];for(let r=t;r<Math.min(n,e.length);r+=16){let s=Array.from(e.subarray(r,r+16)),a=s.map(ds).join(" ").padEnd(48);l.push(`${r.toString(16).padStart(8,"0")}  ${a} ${s.map(o).join("")}`)}return l.join(`
`)}function tl(e){try{return JSON.parse(e),!0}catch{return!1}}function Pa(e){let t=0,n=o=>`
${"  ".repeat(Math.min(t+=o,16))}`;return e.replace(zf,o=>o==="{"||o==="["?o+n(1):o==="}"||o==="]"?n(-1)+o:o===","?o+n(0):o===":"?": ":o.trim())}function jl(e,t){let n=URL.createObjectURL(new Blob(t,{type:"application/octet-stream"}));Object.assign(document.createElement("a"),{href:n,download:e}).click(),setTimeout(()=>URL.revokeObjectURL(n),6e4)}var Wf={ok:"M6 10.3l2.8 2.7L14 7.5",error:"M10 5.5v5.2M10 14.2v.1",warning:"M10 5.5v5.2M10 14.2v.1",info:"M10 9.3v5.2M10 5.8v.1",unknown:"M6 10h.1M10 10h.1M14 10h.1"};function I({value:e,max:t=4e3}){let n=wa(e,t).split(Ul),o=l=>f`<span class="escape">${Ea(l)}</span>`;return f`<bdi dir="ltr">${n.map((l,r)=>r%2?o(l):l)}</bdi>`}function vn({level:e}){return f`<svg class="icon ${e}" viewBox="0 0 20 20" aria-hidden="true">
    <circle cx="10" cy="10" r="10" />
    <path d=${Wf[e]} />
  </svg>`}function Ut({level:e="unknown",children:t}){return f`<span class="badge ${e}">${t}</span>`}function Qt({value:e}){return e==null?f`<span class="muted" title="Unknown">–</span>`:f`<span class=${e===0?"muted":""}>${F(e)}</span>`}function mt({value:e}){let t=Date.parse(e),n=Number.isNaN(t)?e:_a(t);return f`<time datetime=${e} title=${e}>${n}</time>`}function nt({digest:e}){return f`<code title=${e}><${I} value=${Jn(e)} /></code>`}function fn({name:e}){return Vt(e)?f`<span class="muted">no handler (<${I} value=${Eo(e)} max=${140} />)</span>`:f`<a href=${se.handler(e)}><${I} value=${e} max=${140} /></a>`}function Z({kind:e="",needs:t,isDisabled:n,onClick:o,label:l,hint:r,type:s="button",children:a}){let u=ss(t),d=!!(u||n);return f`<button
    type=${s}
    class="button ${e}"
    aria-label=${l}
    aria-disabled=${d?"true":void 0}
    title=${u?`This ${u}.`:r}
    onClick=${h=>d?h.preventDefault():o?.()}
  >${a}</button>`}function dn({needs:e,action:t}){let n=ss(e);return n&&f`<p class="note">${t} ${n}.</p>`}function lt({text:e}){let[t,n]=q(!1),o=()=>navigator.clipboard.writeText(e).then(()=>n(!0),()=>{});return dt(()=>n(!1),[e]),f`<div class="command">
    <code>${e}</code>
    ${navigator.clipboard&&f`<${Z} kind="quiet small" onClick=${o}>${t?"Copied":"Copy"}<//>`}
  </div>`}function we({level:e="info",action:t,children:n}){return f`<div class="notice ${e}" role=${e==="error"?"alert":void 0}>
    <${vn} level=${e} />
    <div class="grow">${n}</div>
    ${t}
  </div>`}function De({error:e,title:t}){if(!e)return null;let n=t?`${t}: ${e.message}`:wt(e.message);return f`<${we} level="error"><${I} value=${n} /><//>`}function Be({title:e,children:t}){return f`<div class="empty">
    <strong>${e}</strong>${t&&f`<p>${t}</p>`}
  </div>`}function yt({result:{data:e,error:t},what:n,children:o}){let l=e&&t?.status===0?null:t;return f`
    <${De} error=${l} title="Can't ${e?"update":"load"} ${n}" />
    ${e?o(e):!t&&f`<p class="empty loading">Loading ${n}…</p>`}
  `}function Mt({title:e,heading:t=e,parents:n=[],subtitle:o,children:l}){return nl(e),f`<div class="page-header">
    <div class="grow">
      ${n.length>0&&f`<nav class="breadcrumbs" aria-label="Breadcrumbs">
          ${n.map(([r,s])=>f`<a href=${s}>${r}</a>`)}
        </nav>`}
      <h1 tabindex="-1">${t}</h1>
      ${o&&f`<p class="subtitle">${o}</p>`}
    </div>
    <div class="actions">${l}</div>
  </div>`}function nl(e){dt(()=>{document.title=`${e} \xB7 Pumphouse`},[e])}function Pe({title:e,tools:t,children:n}){return f`<section class="card" aria-label=${e}>
    <div class="card-header">
      <h2>${e}</h2>
      <div class="actions">${t}</div>
    </div>
    ${n}
  </section>`}function Zn({rows:e,kind:t="facts"}){let n=r=>typeof r=="string"?f`<${I} value=${r} />`:r,o=([r,s])=>f`<div><dt>${n(r)}</dt><dd>${n(s)}</dd></div>`,l=e.filter(([,r])=>r!=null&&r!==!1);return f`<dl class=${t}>
    ${l.map(o)}
  </dl>`}function Ln({label:e,value:t,onInput:n}){return f`<input
    type="search"
    aria-label=${e}
    placeholder=${e}
    value=${t}
    onInput=${o=>n(o.target.value)}
  />`}var Gf=["group","handler","subscription","reason","text","since","missing"],ol=new Map([["1h",{label:"Last hour",hours:1}],["24h",{label:"Last 24 hours",hours:24}],["7d",{label:"Last 7 days",hours:168}]]);function Da(e){let t=Object.fromEntries(Gf.filter(n=>e.get(n)).map(n=>[n,e.get(n)]));return ol.has(t.since)||delete t.since,t.missing==="true"?t.missing=!0:delete t.missing,t}function zl(e){if(!e.since)return e;let t=new Date(Date.now()-ol.get(e.since).hours*36e5);return{...e,since:t.toISOString()}}function Ve(e,t={},n=[]){let o=Object.entries(t).flatMap(([a,u])=>[u].flat().map(d=>[a,d])).filter(([,a])=>a).map(qf),l=n.map(Na),s=n.some(a=>a.startsWith("-"))?[...o,"--",...l]:[...l,...o];return["pumphouse",e,...s].join(" ")}function Wl(e,{ids:t,...n},o={}){let l=!t&&ps(n);return Ve(`dead-letters ${e}`,{...n,all:l,...o},t)}function ps(e){return Object.keys(e).every(t=>t==="missing")}function qf([e,t]){if(t===!0)return`--${e}`;let n=String(t);return`--${e}${n.startsWith("-")?"=":" "}${Na(n)}`}function Na(e){return/^[\w./:-]+$/.test(e)?e:Ul.test(e)||/[\n\t]/.test(e)?`$'${Array.from(el(e),t=>`\\x${ds(t)}`).join("")}'`:`'${e.replace(/['\\]/g,"'\\$&'")}'`}var ll=1e5,Yf=500,Kf=2e3,Jf=1e3,Qf=["failed","unknown","duplicate","not-found","not-removed"],Oa=4,Zf=512*1024*1024,ms=new Set;function Mo(){return{selected:0,finished:0,read:0,...{planned:[],failures:[],errors:[],totals:new Map}}}function hs(e){return Bt("DELETE",Ct`v1/jobs/${e}`)}async function Yl(e,t,n){let o=await Bt("POST",`v1/dead-letters/${e}?wait_ms=0`,{body:t});return $s(o,n)}async function $s(e,t){let n={...Mo(),jobId:e.id},o=!1;for(;e.results&&ed(n,e),!e.done;){t.onProgress({...n}),t.cancel.aborted&&!o&&(await Gl(()=>hs(e.id),n,t),o=!0),t.leave.throwIfAborted();let l=Et(Ct`v1/jobs/${e.id}`,{wait_ms:Yf,after:e.next});e=await Gl(()=>Ft(l),n,t)}return t.leave.aborted||ms.add(e.id),n}async function Ra(e,t){let n=Mo(),o=new Map,l="";for(;l!=null&&n.planned.length<=ll;){t.leave.throwIfAborted();let r=Et("v1/dead-letters",{...e,limit:Jf,after:l}),s=await Gl(()=>Ft(r),n,t);Object.entries(s.withheld).forEach(([a,u])=>o.set(a,u));for(let{id:a}of s.entries.filter(u=>!o.has(u.id)))ql(n,{id:a,result:"planned",detail:"to save it in a file"});t.onProgress({...n}),l=s.next}return o.forEach((r,s)=>ql(n,{id:s,result:"failed",detail:r})),n}async function gs(e,t){let n={...Mo(),selected:e.length},o=[],l=0;for(let r=0;r<e.length&&l<Zf;r+=Oa){let s=e.slice(r,r+Oa),a=await Promise.all(s.map(u=>Xf(u,n,t)));if(t.cancel.aborted)return{...Mo(),isCancelled:!0};for(let{line:u,...d}of a)ql(n,d),u&&o.push(u),l+=u?.length??0;t.onProgress({...n})}return n.finished<e.length&&(n.errors=[`the file is full at ${An(l)}; use the command to save all`]),o.length>0&&jl("dead-letters.json",o),n}async function Xf(e,t,n){try{let o=()=>Ft(Ct`v1/dead-letters/${e}`),{message:l}=await Gl(o,t,{...n,leave:n.cancel});return{id:e,result:"saved",line:`${JSON.stringify(l)}
`}}catch(o){return{id:e,result:o.status===404?"not-found":"failed",detail:o.message}}}async function Gl(e,t,n){for(;;)try{return await e()}catch(o){if(!o.isTemporary||n.leave.aborted)throw o;n.onProgress({...t,interruption:o.message}),await new Promise(l=>setTimeout(l,Kf))}}function ed(e,t){t.results.forEach(s=>ql(e,s));let{selected:n,finished:o,read:l,errors:r}=t;Object.assign(e,{selected:n,finished:o,read:l,errors:r}),Object.assign(e,{waitingFor:t.waiting_for,isCancelled:t.cancelled})}function ql(e,t){e.finished+=1,e.totals.set(t.result,(e.totals.get(t.result)??0)+1),t.result==="planned"&&e.planned.push(t),Qf.includes(t.result)&&e.failures.push(t)}function Xn({title:e,onClose:t,children:n}){let o=pt();tt(()=>{let r=document.activeElement;return o.current.showModal(),Kn(),()=>queueMicrotask(()=>r.isConnected?r.focus():Kn())},[]);let l=r=>{r.target===o.current&&t()};return f`<dialog
    ref=${o}
    aria-labelledby="dialog-title"
    onCancel=${l}
    onClose=${l}
  >
    <h2 id="dialog-title" tabindex="-1">${e}</h2>
    ${n}
  </dialog>`}var td=256*1024,Ia=16*1024*1024;function Ha({action:{message:e,needsTarget:t},status:n,onSubmit:o,onClose:l}){let[r,s]=q(null);async function a(u){u.preventDefault();let{body:d,to:h}=u.target.elements;try{o({to:h?.value||void 0,to_handlers:new FormData(u.target).getAll("handler"),body_base64:d&&Aa(await ld(d))})}catch($){s($)}}return f`<form class="stack" onSubmit=${a}>
    ${e&&f`<${od} original=${e.body} />`}
    ${t&&f`<${nd} subscriptions=${n.subscriptions} />`}
    <${De} error=${r} />
    <div class="dialog-actions">
      <${Z} onClick=${l}>Cancel<//>
      <${Z} type="submit" kind="primary">Preview<//>
    </div>
  </form>`}function nd({subscriptions:e}){let[t,n]=q(""),o=e.filter(({name:l})=>l===t).flatMap(un);return f`
    <label class="field">
      Subscription for dead letters that name none
      <select name="to" onChange=${l=>n(l.target.value)}>
        <option value="">Leave them out</option>
        ${e.map(({name:l})=>f`<option value=${l}>${l}</option>`)}
      </select>
    </label>
    ${o.length>1&&f`<div key=${t} class="stack tight" role="group" aria-labelledby="to-handlers">
        <p id="to-handlers">Handlers that haven't handled them yet</p>
        ${o.map(l=>f`<label><input type="checkbox" name="handler" value=${l} /> ${l}</label>`)}
      </div>`}
  `}function od({original:e}){let[t,n]=q(e);if(e==null||e.length>td||e.includes("\r"))return f`
      <p>
        This body is binary, is large, or has carriage returns, so the page can't edit it exactly.
        Download it, correct it, and choose the file.
      </p>
      <label class="field">Corrected body<input name="body" type="file" required /></label>
    `;let o=tl(e)&&!tl(t);return f`
    <label class="field" for="corrected-body">Corrected body</label>
    <textarea
      id="corrected-body"
      name="body"
      rows="10"
      spellcheck=${!1}
      value=${t}
      onInput=${l=>n(l.target.value)}
    />
    <p class="note" role="status">
      ${o?"The original was valid JSON, but this isn't.":"The headers stay the same."}
    </p>
  `}async function ld(e){if(!e.files)return el(e.value);let[t]=e.files;if(t.size>Ia)throw new Error(`the file is larger than ${An(Ia)}`);return new Uint8Array(await t.arrayBuffer())}function rt({label:e,columns:t,rows:n,rowKey:o,isNested:l}){let r=({title:u,kind:d=""})=>f`<th scope="col" class=${d}>
      <span class=${d.includes("control")?"visually-hidden":""}>${u}</span>
    </th>`,s=u=>t.map(({title:d,kind:h,cell:$})=>f`<td class=${h} data-title=${d}>${$(u)}</td>`),a=u=>f`<tr key=${o(u)} class=${l?.(u)?"nested":void 0}>${s(u)}</tr>`;return f`<table aria-label=${e}>
    <thead><tr>${t.map(r)}</tr></thead>
    <tbody>${n.map(a)}</tbody>
  </table>`}function jt(e,t,n=25){let[o,l]=q(0),r=Math.max(0,Math.ceil(e.length/n)-1),s=Math.min(o,r),a=s*n,u=e.slice(a,a+n),d=f`<${rl}
    label=${t}
    text="${F(a+1)}–${F(a+u.length)} of ${F(e.length)}"
    onPrevious=${s>0&&(()=>l(s-1))}
    onNext=${s<r&&(()=>l(s+1))}
  />`;return{rows:u,pager:d,reset:()=>l(0)}}function Kl(e,t,n){let[o,l]=q(""),r=o.trim().toLowerCase(),s=e.filter($=>n($).some(_=>_.toLowerCase().includes(r))),{rows:a,pager:u,reset:d}=jt(s,t),h=$=>{l($),d()};return{rows:a,pager:u,search:{label:`Search ${t}`,value:o,onInput:h}}}function rl({label:e,text:t,onPrevious:n,onNext:o}){return!n&&!o?null:f`<nav class="pager" aria-label="Pages of ${e}">
    <span class="grow muted">${t}</span>
    <${Z} kind="small" isDisabled=${!n} onClick=${n}>Previous<//>
    <${Z} kind="small" isDisabled=${!o} onClick=${o}>Next<//>
  </nav>`}var rd=5;function Jl({label:e,progress:t}){let{selected:n,finished:o,read:l,waitingFor:r,failures:s,interruption:a}=t,u=[n>0&&`${F(o)} of ${F(n)} done`,n===0&&o>0&&`${F(o)} found`,s.length>0&&xe(s.length,"failure"),l>0&&`${F(l)} received from the broker`,r&&`waiting for ${r}`];return f`<div class="stack tight">
    <p class="lead" role="status">${e}…</p>
    <${_s} label=${e} finished=${o} selected=${n} />
    <p class="muted"><${I} value=${u.filter(Boolean).join(" \xB7 ")||"Starting"} /></p>
    ${a&&f`<${we} level="warning">
        <${I} value="Connection lost: ${a}. The page keeps trying." />
      <//>`}
  </div>`}function _s({label:e,finished:t,selected:n}){return n===0?f`<progress key="unknown" aria-label=${e} />`:f`<progress aria-label=${e} max=${n} value=${t} />`}function vs({task:{progress:e,error:t,continues:n},name:o}){let{totals:l,failures:r,errors:s,isCancelled:a,read:u}=e,d=Array.from(l,([C,T])=>`${F(T)} ${C}`),h=o==="scan"?`${Fe(u)} read`:"nothing was done",$=d.join(", ")||h;if(t){let C=n&&(t.status===0||t.status>=500||e.jobId);return f`
      <${De}
        error=${t}
        title=${C?"The result is unknown":"The host refused it"}
      />
      ${d.length>0&&f`<p>Until then: ${$}.</p>`}
      ${C&&f`<p>The job may still run. It is safe to repeat the action.</p>`}
      <${sl} progress=${e} />
    `}let _=r.length>0||s.length>0;return f`
    <p class="lead" role="status"><${vn} level=${a?"warning":_?"error":"ok"} />${a?"Cancelled":_?"Ended with problems":"Done"}: ${$}</p>
    <${sl} progress=${e} />
  `}function sl({progress:{errors:e,failures:t},title:n="Failures"}){return f`
    ${e.map(o=>f`<${we} level="warning"><${I} value=${o} /><//>`)}
    ${t.length>0&&f`<h3>${n} (${F(t.length)})</h3>
      <${ws} label="failures" reports=${t} />`}
  `}function ws({label:e,reports:t}){let{rows:n,pager:o}=jt(t,e,rd),l=({result:r,detail:s})=>`${r}${r==="planned"?"":":"} ${s}`;return f`<div class="reports">
    <ul aria-label=${e}>
      ${n.map(r=>f`<li>
          <code><${I} value=${r.id} /></code>
          <span><${I} value=${l(r)} max=${600} /></span>
        </li>`)}
    </ul>
    ${o}
  </div>`}var sd=1e6,ys={redrive:{title:"Redrive dead letters",verb:"redrive",effect:"Each goes back to its handler, and is removed once the handler has confirmed it."},correct:{title:"Correct and redrive",verb:"redrive",effect:"The handler gets the corrected body. After an ack, the dead letter is removed."},discard:{title:"Discard dead letters",verb:"discard",effect:"Discarding removes them permanently. You can't undo it."},save:{title:"Save dead letters",verb:"save",effect:"They stay where they are. The file has one message a line, like the output of the command."},scan:{title:"Scan the destinations"}};function Fa({action:e,status:t,onClose:n}){let o=e.name==="correct"||e.name==="redrive"&&e.needsTarget,[l,r]=q(o?null:{}),s=()=>{n(),_n()},a=f`<${Ha}
    action=${e}
    status=${t}
    onSubmit=${r}
    onClose=${s}
  />`;return e.jobId||e.name==="scan"?a=f`<${id} action=${e} onClose=${s} />`:l&&(a=f`<${ad} action=${e} options=${l} onClose=${s} />`),f`<${Xn} title=${ys[e.name].title} onClose=${s}>${a}<//>`}function Ql(){let[e,t]=q(null),n=pt();dt(()=>()=>n.current?.abort(),[]);async function o(l,{continues:r=!1}={}){let s=new AbortController;n.current=new AbortController;let{signal:a}=n.current;r||(a.onabort=()=>s.abort());let u=h=>a.aborted||t($=>({...$,...h})),d=()=>{s.abort(),u({isCancelling:!0})};t({progress:Mo(),continues:r,onCancel:d});try{u({progress:await l({onProgress:$=>u({progress:$}),cancel:s.signal,leave:a}),isDone:!0})}catch(h){u({error:h,isDone:!0})}r&&_n()}return[e,o]}function id({action:{name:e,jobId:t},onClose:n}){let[o,l]=Ql();tt(()=>{l(a=>t?$s({id:t},a):Yl("scan",{},a),{continues:!0})},[]);let r=e==="scan"&&Ve("dead-letters",{scan:!0});return o&&f`<${Ba} task=${o} name=${e} equivalent=${r} onClose=${n} />`}function ad({action:{name:e,filter:t},options:n,onClose:o}){let[l,r]=Ql(),[s,a]=Ql(),[u,d]=q(""),{verb:h}=ys[e];tt(()=>{let y={filter:t,all:ps(t),dry_run:!0,...n};r(C=>h==="save"?Ra(t,C):Yl(h,y,C))},[]);function $(y){if(h==="save")return a(T=>gs(y,T));let C={filter:{...t,ids:y},...n,...u&&{rate:Number(u)}};a(T=>Yl(h,C,T),{continues:!0})}let _=Wl(h==="save"?"export":h,t,{to:n.to,"to-handler":n.to_handlers,rate:u&&Number(u),"with-body":e==="correct"&&"corrected.json"}),g={name:e,equivalent:_,onClose:o};return s?f`<${Ba} task=${s} ...${g} />`:l?.isDone&&!l.error&&!l.progress.isCancelled?f`<${cd}
      progress=${l.progress}
      rate=${u}
      onRate=${d}
      onConfirm=${$}
      ...${g}
    />`:f`
    <${De} error=${l?.error} title="The preview failed" />
    ${l?.progress.isCancelled&&f`<${we}>The preview was cancelled.<//>`}
    ${l&&!l.isDone&&f`<${Jl} label="Preparing the preview" progress=${l.progress} />`}
    <p class="muted">Nothing changes until you confirm.</p>
    <div class="dialog-actions"><${Z} onClick=${o}>Cancel<//></div>
  `}function cd({name:e,progress:t,equivalent:n,rate:o,onRate:l,onConfirm:r,onClose:s}){let[a,u]=Ql(),{verb:d,effect:h}=ys[e],$=t.planned.slice(0,ll),_=$.map(T=>T.id),g=a&&!a.isDone;if(_.length===0)return f`
      <p class="lead" role="status">There is nothing to ${d}.</p>
      <${sl} progress=${t} />
      <div class="dialog-actions"><${Z} onClick=${s}>Close<//></div>
    `;let y=T=>{T.preventDefault(),r(_)},C=()=>u(T=>gs(_,T));return f`<form class="stack" onSubmit=${y}>
    <div role="status">
      <p class="lead">This will ${d} ${Fe(_.length)}.</p>
      <p class="muted">${h}</p>
    </div>
    ${t.planned.length>ll&&f`<${we}>More match. One action takes ${F(ll)}; repeat it for the rest.<//>`}
    <${ws} label="planned dead letters" reports=${$} />
    <${sl} progress=${t} title="Left out" />
    ${e==="redrive"&&_.length>1&&f`<${ud} rate=${o} onRate=${l} />`}
    ${g&&f`<${Jl} label="Saving" progress=${a.progress} />`}
    ${a?.isDone&&f`<${vs} task=${a} name="save" />`}
    <${lt} text=${n} />
    <div class="dialog-actions">
      <${Z} onClick=${s}>Cancel<//>
      ${d==="discard"&&f`<${Z} isDisabled=${g} onClick=${C}>Save a copy<//>`}
      <${Z}
        type="submit"
        kind=${d==="discard"?"primary danger":"primary"}
        isDisabled=${g}
      >
        ${wt(d)} ${Fe(_.length)}
      <//>
    </div>
  </form>`}function ud({rate:e,onRate:t}){return f`<label class="field inline">
    Maximum rate per second
    <input
      type="number"
      min="1"
      max=${sd}
      placeholder="No limit"
      value=${e}
      onInput=${n=>t(n.target.value)}
    />
  </label>`}function Ba({task:e,name:t,equivalent:n,onClose:o}){let{progress:l,isDone:r,isCancelling:s,continues:a,onCancel:u}=e,d=s?"Finishing the messages in progress":"In progress";return f`
    ${r&&f`<${vs} task=${e} name=${t} />`}
    ${!r&&f`<${Jl} label=${d} progress=${l} />`}
    ${!r&&a&&f`<p class="muted">The job continues if you close this dialog or the tab.</p>`}
    ${n&&f`<${lt} text=${n} />`}
    <div class="dialog-actions">
      ${!r&&f`<${Z} isDisabled=${s} onClick=${u}>
          ${a?"Cancel job":"Cancel"}
        <//>`}
      ${(r||a)&&f`<${Z} onClick=${o}>Close<//>`}
    </div>
  `}var fd=["unacceptable","delivery-error","none"],dd=300,Va=3;function il(e,t,n={}){let o=r=>Et(e,{...r,...n}),l=r=>Ft(o(zl(t)),r);return Oe(o(t),{intervalMs:Qn,load:l})}function Zl({filter:e,link:t,status:n}){let o=d=>location.replace(t({...e,...d})),[l,r]=q(e.text??"");dt(()=>r(e.text??""),[e.text]),dt(()=>{if(l===(e.text??""))return;let d=setTimeout(()=>o({text:l}),dd);return()=>clearTimeout(d)},[l,t(e)]);let s=(d,h)=>[...new Set([...h,e[d]])].filter(Boolean),a=(d,h,$,_,g=y=>y)=>f`<select
      aria-label=${h}
      value=${e[d]??""}
      onChange=${y=>o({[d]:y.target.value})}
    >
      <option value="">${$}</option>
      ${s(d,_).map(y=>f`<option value=${y}>${g(y)}</option>`)}
    </select>`,u=(d,h)=>e[d]&&f`<a class="chip" href=${t({...e,[d]:null})} title="Remove this filter">
      <${I} value=${h} max=${80} /><span aria-hidden="true">×</span>
    </a>`;return f`<div class="filters" role="search" aria-label="Dead letters">
    <${Ln} label="Search errors" value=${l} onInput=${r} />
    ${a("subscription","Subscription","All subscriptions",n.subscriptions.map(d=>d.name))}
    ${a("reason","Reason","Any reason",fd)}
    ${a("since","Time of rejection","Any time",ol.keys(),md)}
    ${u("group",`Group ${e.group}`)}
    ${u("handler",pd(e.handler))}
    ${u("missing","Only in the index")}
  </div>`}function eo({scope:e="",selection:t,onAction:n}){let o=(l,r,s)=>f`<${Z} kind=${r} needs=${s} onClick=${()=>n({name:l,...t})}>
      ${`${wt(l)} ${e}`.trim()}
    <//>`;return[o("save"),o("discard","danger","operate"),o("redrive","primary","operate")]}function ja({destinations:e}){return e.every(t=>!t.is_configured||t.depth===t.indexed)}function Xl({summary:e,filter:t,onAction:n}){if(!e)return null;if(t.missing)return f`<${we}>
      Only the index still has these copies. The broker has dropped the messages, or another host
      or program has removed them, maybe after a redrive.
    <//>`;let o=e.destinations.filter(u=>u.is_configured&&u.depth!==u.indexed),l=e.destinations.filter(u=>u.missing>0),r=o.some(u=>u.depth>u.indexed)?"warning":"info",s=f`<${Z}
    kind="small"
    needs="operate"
    onClick=${()=>n({name:"scan"})}
  >
    Scan
  <//>`,a=f`<a class="button small" href=${se.groups({missing:!0})}>
    Show copies
  </a>`;return f`
    ${o.length>0&&f`<${we} level=${r} action=${s}>
        <strong>This list may be incomplete.</strong> A scan reads the destinations.
        <${Ua} destinations=${o} describe=${hd} />
      <//>`}
    ${l.length>0&&f`<${we} action=${a}>
        <strong>The index has copies that aren't in this list.</strong>
        <${Ua} destinations=${l} describe=${$d} />
      <//>`}
  `}function Ua({destinations:e,describe:t}){let n=l=>f`<p><${I} value=${t(l)} /></p>`,o=e.length-Va;return f`
    ${e.slice(0,Va).map(n)}
    ${o>0&&f`<p>and ${F(o)} more</p>`}
  `}function pd(e=""){return Vt(e)?`No handler (${Eo(e)})`:`Handler ${e}`}function md(e){return ol.get(e).label}function hd({name:e,depth:t,indexed:n}){return t==null?`${e} didn't report its number of dead letters.`:`${e} has ${Fe(t)}, but the host knows ${F(n)}.`}function $d({name:e,missing:t,is_configured:n}){return n?`${e} no longer delivers ${Fe(t)}.`:`${e} had ${Fe(t)}, but this host's configuration doesn't name it.`}var er=16*1024,gd=1024*1024,_d=["originalTopic","originalMessageType","originalMessageId","originalTimestamp","rejectionReason","rejectionCause","rejectionMessage","rejectionTimestamp","rejectedBy","deliveryCount","redriveCount","firstRejection"];function za({id:e,filter:t,jobs:n,onAction:o}){let l=/^[\da-f-]+$/.test(e),r=Oe(l?Ct`v1/dead-letters/${e}`:null,{intervalMs:null}),s=!l||r.error?.status===404,a=!s&&r.data,u=[["Dead letters",se.groups()]];Object.keys(t).length>0&&u.push([t.group?"Group":"List",se.list(t)]);let d=f`Dead letter <code><${I} value=${e} max=${64} /></code>`;return f`
    <${Mt} title="Dead letter" heading=${d} parents=${u}>
      ${a&&f`<${vd} letter=${a} isMissing=${t.missing} onAction=${o} />`}
    <//>
    <${dn} needs="operate" action="Correcting, redriving and discarding" />
    ${n}
    ${s?f`<div class="card">
            <${Be} title="The host doesn't know this dead letter">
              ${"It may have been redriven or discarded. "}
              <a href=${u.at(-1)[1]}>Show the others</a>
            <//>
          </div>`:f`<${yt} result=${r} what="the dead letter">
            ${h=>f`<${wd} ...${h} />`}
          <//>`}
  `}function vd({letter:{entry:e,message:t},isMissing:n,onAction:o}){let r={filter:{ids:[e.id],...n&&{missing:!0}},needsTarget:!e.subscription};return f`
    <${Z} needs="operate" onClick=${()=>o({name:"correct",message:t,...r})}>Correct<//>
    <${eo} selection=${r} onAction=${o} />
  `}function wd({entry:e,message:t}){let n=[["Error",e.error||"The message has no error text."],["Error of the last redrive",e.redrive_error],["First error",e.first_error]],o=([l,r])=>r&&f`<${Pe} title=${l}>
      <pre class="error-text"><${I} value=${r} max=${er} /></pre>
    <//>`;return f`<div class="columns">
    <div class="stack">
      ${n.map(o)}
      <${Sd} id=${e.id} message=${t} />
      <${bd} headers=${t.headers} />
    </div>
    <${yd} entry=${e} message=${t} />
  </div>`}function yd({entry:e,message:t}){let n=[["Subscription",e.subscription],["Handler",e.handler&&f`<${fn} name=${e.handler} />`],["Version",e.version&&f`<${nt} digest=${e.version} />`],["Rejected",f`<${mt} value=${e.rejected_at} />`],["Reason",e.reason],["Deliveries",e.deliveries],["Redrives",e.redrives],["Destination",e.destination],["Moved from",e.moved_from],["Message id",f`<code><${I} value=${e.message_id} /></code>`],["Ordering key",e.ordering_key],["Content type",t.content_type]];return f`<${Pe} title="Details">
    <${Zn} rows=${n} />
    <div class="card-footer">
      <${lt} text=${Wl("show",{ids:[e.id]})} />
    </div>
  <//>`}function bd({headers:e}){let t=Array.isArray(e)?e:Object.entries(e),{rows:n,pager:o}=jt(t.filter(([l])=>!_d.includes(l)),"headers");return f`<${Pe} title="Headers">
    ${n.length>0&&f`<${Zn} kind="facts headers" rows=${n} />`}
    ${n.length===0&&f`<p class="empty">The sender set no headers.</p>`}
    ${o}
  <//>`}function Sd({id:e,message:t}){let n=gn(()=>Ma(t),[t]),o=gn(()=>xd(t,n),[t]),[l,r]=q(o[0]),s=u=>f`<button type="button" aria-pressed=${u===l} onClick=${()=>r(u)}>
      ${u}
    </button>`,a=f`
    <span class="muted">${An(n.length)}</span>
    <div class="segments" role="group" aria-label="Format">${o.map(s)}</div>
    <${Z} kind="small" onClick=${()=>jl(`${e}.bin`,[n])}>Download<//>
  `;return f`<${Pe} title="Body" tools=${a}>
    ${n.length>0?f`<${kd} key=${l} format=${l} text=${t.body} bytes=${n} />`:f`<p class="empty">The body is empty.</p>`}
  <//>`}function xd({body:e},t){return e==null?["Hex"]:t.length<=gd&&tl(e)?["Text","JSON","Hex"]:["Text","Hex"]}function kd({format:e,text:t,bytes:n}){let[o,l]=q(0),r=gn(()=>e==="Hex"?n:e==="JSON"?Pa(t):t,[n]),s=Math.ceil(r.length/er),[a,u]=[o*er,(o+1)*er],d=e==="Hex"?La(n,a,u):r.slice(Xo(r,a),Xo(r,u));return f`
    <pre
      class="body ${e.toLowerCase()}"
      tabindex="0"
      role="group"
      aria-label="Content of the body"
    >
      <${I} value=${d} max=${1/0} />
    </pre>
    <${rl}
      label="the body"
      text="Part ${F(o+1)} of ${F(s)}"
      onPrevious=${o>0&&(()=>l(o-1))}
      onNext=${o+1<s&&(()=>l(o+1))}
    />
  `}function Wa({filter:e,status:t,jobs:n,onAction:o}){let l=il("v1/dead-letters/summary",e),{total:r,groups:s=[]}=l.data??{},a={filter:e,needsTarget:s.some(u=>!u.handler)};return f`
    <${Mt} title="Dead letters">
      ${r>0&&f`<${eo} scope="all" selection=${a} onAction=${o} />`}
    <//>
    <${dn} needs="operate" action="Scanning, redriving and discarding" />
    ${n}
    <${Xl} summary=${l.data} filter=${e} onAction=${o} />
    <section class="card" aria-label="Groups">
      <${Zl} filter=${e} link=${se.groups} status=${t} />
      <${yt} result=${l} what="the dead letters">
        ${u=>f`<${Td} summary=${u} filter=${e} />`}
      <//>
    </section>
  `}function Td({summary:e,filter:t}){let{groups:n,total:o}=e,{rows:l,pager:r}=jt(n,"groups"),s=o-vt(n.map(d=>d.count));return o===0?f`<${bs} summary=${e} filter=${t} />`:f`
    <${rt} label="Groups" columns=${[{title:"Cause",kind:"main long",cell:d=>f`<a href=${se.list({...t,group:d.id})}>
      <${I} value=${d.cause||"no error text"} max=${200} />
    </a>`},{title:"Count",kind:"number",cell:d=>f`<${Qt} value=${d.count} />`},{title:"Handler",kind:"name",cell:d=>f`<${tr} ...${d} />`},{title:"First",cell:d=>f`<${mt} value=${d.first} />`},{title:"Last",cell:d=>f`<${mt} value=${d.last} />`}]} rows=${l} rowKey=${d=>d.id} />
    ${r}
    <p class="card-footer note">
      ${Fe(o)}.
      ${s>0&&` Smaller groups have ${Fe(s)}; a filter shows them.`}
      ${n.some(d=>d.cause.includes("*"))&&" A * stands for the parts that differ."}
      ${" "}<a href=${se.list(t)}>List all</a>
    </p>
  `}function tr({handler:e,destination:t}){return e?f`<${fn} name=${e} />`:f`<span class="muted">unknown, in <${I} value=${t} max=${140} /></span>`}function bs({summary:e,filter:t}){return Object.keys(t).length>0?f`<${Be} title="No dead letter matches">
      <a href=${se.groups()}>Show all groups</a>
    <//>`:!e||!ja(e)?f`<${Be} title="The host knows no dead letters">There may still be some.<//>`:f`<${Be} title="No dead letters">
    Messages appear here if a handler rejects them, or if they run out of retries.
  <//>`}var Ga=50,Cd={title:"Handler",kind:"name",cell:e=>f`<${tr} ...${e} />`};function qa({filter:e,status:t,jobs:n,onAction:o}){let l=il("v1/dead-letters/summary",e),{total:r,groups:s=[]}=l.data??{},a=e.group&&s[0],u={filter:e,needsTarget:s.some(g=>!g.handler)},d=e.group?"Group of dead letters":"List of dead letters",h=a?.cause?f`<${I} value=${a.cause} max=${200} />`:d,$=a&&f`${Fe(r)} · <${tr} ...${a} />`,_=[["Dead letters",se.groups({...e,group:null})]];return f`
    <${Mt} title=${d} heading=${h} parents=${_} subtitle=${$}>
      ${r>0&&f`<${eo} scope="all" selection=${u} onAction=${o} />`}
    <//>
    <${dn} needs="operate" action="Scanning, redriving and discarding" />
    ${n}
    <${Xl} summary=${l.data} filter=${e} onAction=${o} />
    <section class="card" aria-label="List">
      <${Zl} filter=${e} link=${se.list} status=${t} />
      <${Ed}
        key=${se.list(e)}
        filter=${e}
        summary=${l.data}
        onAction=${o}
      />
    </section>
  `}function Ed({filter:e,summary:t,onAction:n}){let[o,l]=q([]),r=il("v1/dead-letters",e,{limit:Ga,after:o.at(-1)}),{entries:s=[],next:a}=r.data??{},u=o.length*Ga,d=`${F(u+1)}\u2013${F(u+s.length)}`,h=s.length>0&&t?`${d} of ${F(t.total)}`:"";return f`
    <${yt} result=${r} what="the dead letters">${({entries:_,withheld:g})=>f`
    <${Md} entries=${_} withheld=${g} />
    ${_.length>0?f`<${Ad} entries=${_} filter=${e} onAction=${n} />`:o.length>0?f`<p class="empty">The dead letters of this page are gone.</p>`:f`<${bs} summary=${t} filter=${e} />`}
  `}<//>
    <${rl}
      label="dead letters"
      text=${h}
      onPrevious=${o.length>0&&(()=>l(o.slice(0,-1)))}
      onNext=${a&&(()=>l([...o,a]))}
    />
  `}function Md({entries:e,withheld:t}){let n=Object.entries(t).filter(([r])=>e.every(s=>s.id!==r));if(n.length===0)return null;let[[o,l]]=n;return f`<${we} level="warning">
    <${I} value="This page omits ${Fe(n.length)}, such as ${o}: ${l}" />
  <//>`}function Ad({entries:e,filter:t,onAction:n}){let[o,l]=q([]),r=e.filter(g=>o.includes(g.id)),s=r.map(g=>g.id),a={filter:{...t,ids:s},needsTarget:r.some(g=>!g.subscription)},u=s.length===e.length,d=()=>l(u?[]:e.map(g=>g.id)),h=g=>l(s.includes(g)?s.filter(y=>y!==g):[...s,g]),_=[{title:"Selected",kind:"control check",cell:({id:g})=>f`<input
      type="checkbox"
      aria-label="Select ${g}"
      checked=${s.includes(g)}
      onChange=${()=>h(g)}
    />`},{title:"Id",kind:"main id",cell:({id:g})=>f`<a href=${se.deadLetter(g,t)}><code>${g}</code></a>`},{title:"Rejected",cell:g=>f`<${mt} value=${g.rejected_at} />`},...t.group?[]:[Cd],{title:"Redrives",kind:"number",cell:g=>f`<${Qt} value=${g.redrives} />`},{title:"Error",kind:"long",cell:g=>f`<${I} value=${g.error} max=${160} />`}];return f`
    <div class="selection">
      <label class="grow">
        <input
          type="checkbox"
          checked=${u}
          indeterminate=${s.length>0&&!u}
          onChange=${d}
        />
        Select this page
      </label>
      ${s.length>0&&f`<div class="actions">
          <${eo}
            scope="${s.length} selected"
            selection=${a}
            onAction=${n}
          />
        </div>`}
    </div>
    <${rt}
      label="Dead letters"
      columns=${_}
      rows=${e}
      rowKey=${g=>g.id}
    />
  `}var Ld=3;function Ya({onAction:e}){let{data:t=[],error:n}=Oe("v1/jobs",{load:Pd}),o=t.filter(l=>!ms.has(l.id));return f`
    ${n?.status!==0&&f`<${De} error=${n} title="Can't load the running jobs" />`}
    ${o.length>0&&f`<${Pe} title="Jobs">
        <ul class="rows">
          ${o.map(l=>f`<${Dd} key=${l.id} job=${l} onAction=${e} />`)}
        </ul>
      <//>`}
  `}async function Pd(e,t=[]){let{jobs:n}=await Ft("v1/jobs",e),o=t.filter(l=>!l.dry_run&&n.every(r=>r.id!==l.id));return[...n,...o.slice(0,Ld).map(l=>({...l,hasEnded:!0}))]}function Dd({job:e,onAction:t}){let[{isCancelling:n,error:o},l]=q({}),{id:r,operation:s,dry_run:a,started_by:u,selected:d,finished:h,failures:$,hasEnded:_}=e,g=a?`Preview of a ${s}`:wt(s),y=d>0?`${F(h)} of ${F(d)} done`:"running",C=_?"ended":y+($>0?`, ${xe($,"failure")}`:""),T=()=>t({name:s,jobId:r}),L=()=>{l({isCancelling:!0}),hs(r).then(_n,b=>l({error:b}))};return f`<li>
    <div class="grow stack tight">
      <p><strong>${g}</strong> · ${C}</p>
      ${!_&&f`<${_s} label=${g} finished=${h} selected=${d} />`}
      <p class="note">Started by <${I} value=${u} max=${200} /></p>
      <${De} error=${o} title="Can't cancel it" />
    </div>
    <div class="actions">
      ${!a&&f`<${Z} kind="small" needs="operate" onClick=${T}>
          ${_?"Show result":"Show progress"}
        <//>`}
      ${!_&&f`<${Z} kind="small" needs="operate" isDisabled=${n} onClick=${L}>
          Cancel job
        <//>`}
    </div>
  </li>`}function Ka({page:e,query:t,status:n}){let[o,l]=q(null),r=Da(t);dt(()=>()=>l(null),[t.toString()]);let s=d=>l({...d,filter:zl(d.filter??{})}),a=f`<${Ya} onAction=${s} />`;return f`
    <${e?e==="list"?qa:za:Wa} id=${e} filter=${r} status=${n} jobs=${a} onAction=${s} />
    ${o&&f`<${Fa} action=${o} status=${n} onClose=${()=>l(null)} />`}
  `}var Za=100,Ja=3,Qa=3,Ss=15,Nd=3,Od=100,Rd=new Map([["starting","its broker hasn't answered yet"],["held","its handler has asked for a hold"],["stalled","no message was completed for a minute"],["waiting","something that it needs is unavailable"],["draining","it finishes its last messages"]]);function Xa(e,t,n){let o=new Map(e.handlers.map(s=>[s.name,s])),l=(s,a)=>(s??[]).flatMap(u=>[...a(u)]);return[...Id(e),...l(e.hosts,s=>Hd(s,e)),...l(e.handlers,Fd),...l(e.workers?.failures,Bd),...l(e.workers?.shortages,Vd),...t?Ud(t):[],...l(t?.destinations,jd),...l(e.subscriptions,s=>zd(s,o)),...l(e.subscriptions,s=>Gd(s,nr(n,s.name))),...l(e.subscriptions,s=>qd(s,nr(n,s.name),t)),...l(e.subscriptions,Wd),...l(e.unread_queues,Yd)].sort((s,a)=>(a.level==="error")-(s.level==="error"))}function ec(e){let t=({waiting:l,rejected:r})=>(l>=Za?l:0)+r;return e.filter(l=>t(l)>0&&Ao(l)).sort((l,r)=>t(r)-t(l)).slice(0,Od).map(l=>l.name).sort()}function tc(e){return e?.destinations.filter(n=>n.is_configured&&n.depth==null)?.map(n=>n.name)??[]}function nc(e){let t=new Map;for(let{name:n,warnings:o=[]}of e)for(let l of o)t.set(l,[...t.get(l)??[],n]);return[...t].map(([n,o])=>`${o.join(", ")}: ${n}`)}function nr(e,t){return e&&Object.hasOwn(e.subscriptions,t)?e.subscriptions[t]:null}function Ao(e){return e.healthy&&e.condition==="running"}function ks(e){return e.condition==="paused"}function Ts({digest:e,component:t,compiling:n,problem:o}){return!(e||t||n||o)}function st(e,t,n,o,l){return{key:`${t} ${n}`,level:e,subject:n,text:o,...l}}function oc(e){return{href:se.handler(e),label:"Show handler"}}function or({name:e,handler:t}){return Vt(t)?{command:Ve("status",{subscription:e})}:{link:oc(t)}}function xs(e){return{href:e,label:"Show dead letters"}}function*Id({store_problem:e,configuration_problem:t}){e&&(yield st("error","store","The shared store","is unavailable, so only this host is shown",{detail:e,command:Ve("status")})),t&&(yield st("error","configuration","The configuration file","has errors, and an earlier one is in use",{detail:t,command:Ve("check")}))}function*Hd(e,{subscriptions:t,handlers:n}){let o={command:Ve("status")};if(e.is_silent){let s=`has been silent for ${cn(e.last_seen_seconds)}, and isn't in the totals`;yield st("error","silent",e.name,s,o)}let l=({about:s})=>t.some(a=>a.name===s&&!a.healthy)||n.some(a=>a.name===s&&a.problem),r=e.problems.filter(s=>!l(s));if(r.length>0){let s=`has ${r.length===1?"a problem":xe(r.length,"problem")}`;yield st("warning","host",e.name,s,{detail:r[0].text,...o})}}function*Fd({name:e,problem:t,canary_error:n}){let o=oc(e);t&&(yield st("error","handler",e,"has a problem",{detail:t,link:o})),n&&(yield st("warning","canary",e,"had a canary that was rolled back",{detail:n,link:o}))}function*Bd({tenant:e,host:t,detail:n,at:o}){if(Date.now()-Date.parse(o)>Ss*6e4)return;let l=t?`${e} on ${t}`:e,r={command:Ve("status")};yield st("warning","worker",l,"had a worker that failed",{detail:n,...r})}function*Vd({tenant:e,host:t,waits_for:n,advice:o}){let l=t?`${e} on ${t}`:e,r=`waits for ${n.replace("-"," ")}`;yield st("warning","shortage",l,r,{detail:o,command:Ve("tenants")})}function*Ud({groups:e,total:t}){let n=t-vt(e.map(l=>l.count)),o=l=>l.handler??l.destination;for(let l of new Set(e.map(o))){let r=e.filter(C=>o(C)===l),[{id:s,handler:a,cause:u}]=r,d=(n>0?"at least ":"")+Fe(vt(r.map(C=>C.count))),h=r.length===1,[$,_]=Vt(a??"")?[Eo(a),`${d} that no handler got`]:[l,d],g=h?`has ${_}`:`has ${_}, most often`,y=xs(h?se.list({group:s}):se.groups({handler:a}));yield st("error",`dead letters of ${l}`,$,g,{detail:u,link:y})}if(n>0){let l=xs(se.groups());yield st("error","dead letters","Smaller groups",`have ${Fe(n)}`,{link:l})}}function*jd({name:e,depth:t,indexed:n}){if(t>n){let o=`has ${Fe(t-n)} that the host hasn't read`;yield st("warning","destination",e,o,{link:xs(se.groups())})}}function*zd(e,t){if(Ao(e))return;let{name:n,condition:o,problem:l,waiting:r,healthy:s}=e,a=o==="running"?"has a problem":`is ${o}`,u=r>0?`, and ${xe(r,"message waits","messages wait")}`:"",d={detail:l??Rd.get(o)},h=un(e).find($=>t.has($)&&Ts(t.get($)));if(ks(e))d.resume=e;else if(o==="undeployed"&&h){let $=Vt(e.handler)?h:"its handler";d.detail=`${$} has no version yet`,d.command=Ve("deploy",{handler:h})}else Object.assign(d,or(e));yield st(s?"warning":"error","subscription",n,a+u,d)}function*Wd(e){let{name:t,oldest_unfinished:n}=e;if(!n||n.age_seconds<Nd*60)return;let o=`has a message that is unfinished after ${cn(n.age_seconds)}`,l=n.key?`${n.id}, with the key ${n.key}`:n.id;yield st("warning","unfinished",t,o,{detail:l,...or(e)})}function*Gd(e,t){if(!t||!Ao(e))return;let{name:n,waiting:o}=e,[l,r]=[2,1].map(s=>t.waiting.at(-1-s*Ja));if(l!==null&&l<r&&r<o&&o-l>=Za){let s=`${F(l)} about ${2*Ja} minutes ago`;yield st("warning","backlog",n,"has a growing backlog",{detail:`${F(o)} messages wait, up from ${s}`,...or(e)})}}function*qd(e,t,n){if(!t||!n)return;let{name:o,handler:l}=e,r=[l,...un(e)];if(n.groups.some(d=>r.includes(d.handler)))return;let a=t.rejected.map((d,h)=>({rejected:d,handled:t.handled[h]})).slice(-Ss).filter(d=>d.rejected+d.handled>0);if(a.slice(-Qa).filter(d=>d.rejected>d.handled).length===Qa){let d=F(vt(a.map(h=>h.rejected)));yield st("warning","rejections",o,"has rejected most of its latest messages",{detail:`${d} in the last ${Ss} minutes`,...or(e)})}}function*Yd({name:e,waiting:t,is_destination:n}){if(!n){let o=`has ${xe(t,"message")}, but no subscription reads this queue`;yield st("warning","queue",e,o,{command:Ve("peek",{},[e])})}}var Kd=[{title:"Handler",kind:"main",cell:({name:e})=>f`<${fn} name=${e} />`},{title:"State",cell:e=>f`<${Cs} handler=${e} />`},{title:"Version",cell:({digest:e})=>e?f`<${nt} digest=${e} />`:"\u2013"},{title:"Problem or last error",kind:"long",cell:e=>f`<${Qd} ...${e} />`}];function lc({status:{handlers:e}}){let t=s=>s.problem?2:s.canary_error||s.canary?1:0,n=e.toSorted((s,a)=>t(a)-t(s)),{rows:o,pager:l,search:r}=Kl(n,"handlers",s=>[s.name,s.digest]);return f`
    <${Mt} title="Handlers">${e.length>0&&f`<${Ln} ...${r} />`}<//>
    <div class="card">
      ${o.length>0?f`<${rt}
              label="Handlers"
              columns=${Kd}
              rows=${o}
              rowKey=${s=>s.name}
            />`:e.length>0?f`<${Be} title="No handler matches" />`:f`<${Be} title="No handlers">
                The operator adds them to the configuration file.
              <//>`}
      ${l}
    </div>
  `}function Cs({handler:e}){let[t,n]=Jd(e);return f`<${Ut} level=${t}>${n}<//>`}function Jd(e){return e.problem?["error","has a problem"]:e.compiling?["info","compiling"]:e.canary?["info",`canary at ${e.canary.percent}%`]:e.canary_error?["warning","canary rolled back"]:Ts(e)?["warning","no version yet"]:["ok","ready"]}function Qd({problem:e,canary_error:t,last_error:n}){let o=e??t;return o?f`<${I} value=${o} max=${200} />`:n?f`<${I} value=${n.detail} max=${200} />
    <div class="secondary"><${mt} value=${n.at} /></div>`:f`<span class="muted">none</span>`}var Zd=1e3,rc=200,Xd=2e3,ep=5,tp=[{title:"Error",kind:"main long",cell:e=>f`<${I} value=${e.detail} max=${600} />`},{title:"Fault",cell:e=>f`<${I} value=${e.fault} />`},{title:"Times",kind:"number",cell:e=>f`<${Qt} value=${e.times} />`},{title:"Last",cell:e=>f`<${mt} value=${e.at} />`}];function sc({handler:{name:e,last_error:t}}){let n=`${Mn(e)}/logs`,o=Oe(n,{load:(r,s)=>np(n,r,s)}),l=op(o.data?.lines??[],t);return f`
    ${l.length>0&&f`<${Pe} title="Last errors">
        <${rt}
          label="Last errors"
          columns=${tp}
          rows=${l}
          rowKey=${r=>r.detail}
        />
      <//>`}
    <${lp} name=${e} log=${o} />
  `}async function np(e,t,n={lines:[],total:0}){let o=await Ft(Et(e,{after:n.next}),t);if(o.lines.length===0)return{...n,next:o.next};let l=`${xe(o.skipped,"line")} skipped: too many to show`,s=[...o.skipped>0?[{at:o.lines[0].at,level:"warn",text:l}]:[],...o.lines].map((u,d)=>({...u,key:n.total+d}));return{lines:[...n.lines,...s].slice(-Zd),next:o.next,total:n.total+s.length}}function op(e,t){let n=new Map;for(let{fault:o,text:l,at:r}of e.filter(s=>s.fault))n.set(l,{fault:o,detail:l,at:r,times:(n.get(l)?.times??0)+1});return t&&!(n.get(t.detail)?.times>t.times)&&n.set(t.detail,t),[...n.values()].sort((o,l)=>l.at.localeCompare(o.at)).slice(0,ep)}function lp({name:e,log:t}){let[n,o]=q(""),[l,r]=q(null),a=f`
    <${Ln} label="Search logs" value=${n} onInput=${o} />
    <${Z} kind="small" onClick=${()=>r(l?null:t.data?.lines)}>${l?"Follow":"Stop following"}<//>
  `;return f`<${Pe} title="Logs" tools=${a}>
    <${yt} result=${t} what="the logs">
      ${({lines:u})=>f`<${rp} lines=${l??u} query=${n} />`}
    <//>
    <div class="card-footer">
      <${lt} text=${Ve("logs",{handler:e,follow:!0})} />
    </div>
  <//>`}function rp({lines:e,query:t}){let n=pt(),o=pt(!0),l=gn(()=>{let s=t.toLowerCase(),a=({level:u,text:d,version:h,message_id:$,host:_})=>[u,d,h,$,_].some(g=>g?.toLowerCase().includes(s));return e.filter(a).slice(-rc).map(u=>f`<${sp} key=${u.key} line=${u} />`)},[e,t]);tt(()=>{o.current&&n.current?.scrollTo(0,n.current.scrollHeight)},[l]);let r=({target:s})=>{o.current=s.scrollHeight-s.scrollTop-s.clientHeight<8};return e.length===0?f`<${Be} title="No lines yet">New ones take a second or two.<//>`:l.length===0?f`<${Be} title="No line matches" />`:f`<div
    class="log"
    ref=${n}
    onScroll=${r}
    tabindex="0"
    role="log"
    aria-live="off"
    aria-label="Log lines"
  >
    ${l.length===rc&&f`<p class="muted">The search also finds earlier lines.</p>`}
    ${l}
  </div>`}function sp({line:{at:e,level:t,text:n,fault:o,context:l,version:r,message_id:s,host:a,backtrace:u=[]}}){let h=[(o?`handler failed (${o}): `:l?`${l}: `:"")+n,...u.map(_=>`    ${_}`)].join(`
`),$=[a,s&&`message ${s}`].filter(Boolean).join(", ");return f`<div class="line" data-level=${t} title=${$}>
    <${mt} value=${e} />
    <span class="level">${t}</span>
    <span class="muted">${Jn(r??"")}</span>
    <span class="text"><${I} value=${h} max=${Xd} /></span>
  </div>`}var ip="uplot",ap="u-hz",cp="u-vt",up="u-title",fp="u-wrap",dp="u-under",pp="u-over",mp="u-axis",oo="u-off",hp="u-select",$p="u-cursor-x",gp="u-cursor-y",_p="u-cursor-pt",vp="u-legend",wp="u-live",yp="u-inline",bp="u-series",Sp="u-marker",ic="u-label",xp="u-value",cl="width",ul="height";var ac="bottom",Lo="left",Es="right",Ws="#000",cc=Ws+"0",Ms="mousemove",uc="mousedown",As="mouseup",fc="mouseenter",dc="mouseleave",pc="dblclick",kp="resize",Tp="scroll",mc="change",ar="dppxchange",Gs="--",Ho=typeof window<"u",Os=Ho?document:null,Do=Ho?window:null,Cp=Ho?navigator:null,fe,lr;function Rs(){let e=devicePixelRatio;fe!=e&&(fe=e,lr&&Hs(mc,lr,Rs),lr=matchMedia(`(min-resolution: ${fe-.001}dppx) and (max-resolution: ${fe+.001}dppx)`),lo(mc,lr,Rs),Do.dispatchEvent(new CustomEvent(ar)))}function At(e,t){if(t!=null){let n=e.classList;!n.contains(t)&&n.add(t)}}function Is(e,t){let n=e.classList;n.contains(t)&&n.remove(t)}function ke(e,t,n){e.style[t]=n+"px"}function Zt(e,t,n,o){let l=Os.createElement(e);return t!=null&&At(l,t),n?.insertBefore(l,o),l}function zt(e,t){return Zt("div",e,t)}var hc=new WeakMap;function pn(e,t,n,o,l){let r="translate("+t+"px,"+n+"px)",s=hc.get(e);r!=s&&(e.style.transform=r,hc.set(e,r),t<0||n<0||t>o||n>l?At(e,oo):Is(e,oo))}var $c=new WeakMap;function gc(e,t,n){let o=t+n,l=$c.get(e);o!=l&&($c.set(e,o),e.style.background=t,e.style.borderColor=n)}var _c=new WeakMap;function vc(e,t,n,o){let l=t+""+n,r=_c.get(e);l!=r&&(_c.set(e,l),e.style.height=n+"px",e.style.width=t+"px",e.style.marginLeft=o?-t/2+"px":0,e.style.marginTop=o?-n/2+"px":0)}var qs={passive:!0},Ep={...qs,capture:!0};function lo(e,t,n,o){t.addEventListener(e,n,o?Ep:qs)}function Hs(e,t,n,o){t.removeEventListener(e,n,qs)}Ho&&Rs();function Xt(e,t,n,o){let l;n=n||0,o=o||t.length-1;let r=o<=2147483647;for(;o-n>1;)l=r?n+o>>1:Lt((n+o)/2),t[l]<e?n=l:o=l;return e-t[n]<=t[o]-e?n:o}function qc(e){return(n,o,l)=>{let r=-1,s=-1;for(let a=o;a<=l;a++)if(e(n[a])){r=a;break}for(let a=l;a>=o;a--)if(e(n[a])){s=a;break}return[r,s]}}var Yc=e=>e!=null,Kc=e=>e!=null&&e>0,fr=qc(Yc),Mp=qc(Kc);function Ap(e,t,n,o=0,l=!1){let r=l?Mp:fr,s=l?Kc:Yc;[t,n]=r(e,t,n);let a=e[t],u=e[t];if(t>-1)if(o==1)a=e[t],u=e[n];else if(o==-1)a=e[n],u=e[t];else for(let d=t;d<=n;d++){let h=e[d];s(h)&&(h<a?a=h:h>u&&(u=h))}return[a??ge,u??-ge]}function dr(e,t,n,o){let l=bc(e),r=bc(t);e==t&&(l==-1?(e*=n,t/=n):(e/=n,t*=n));let s=n==10?wn:Jc,a=l==1?Lt:Wt,u=r==1?Wt:Lt,d=a(s(je(e))),h=u(s(je(t))),$=No(n,d),_=No(n,h);return n==10&&(d<0&&($=_e($,-d)),h<0&&(_=_e(_,-h))),o||n==2?(e=$*l,t=_*r):(e=eu(e,$),t=pr(t,_)),[e,t]}function Ys(e,t,n,o){let l=dr(e,t,n,o);return e==0&&(l[0]=0),t==0&&(l[1]=0),l}var Ks=.1,wc={mode:3,pad:Ks},dl={pad:0,soft:null,mode:0},Lp={min:dl,max:dl};function cr(e,t,n,o){return mr(n)?yc(e,t,n):(dl.pad=n,dl.soft=o?0:null,dl.mode=o?3:0,yc(e,t,Lp))}function ce(e,t){return e??t}function Pp(e,t,n){for(t=ce(t,0),n=ce(n,e.length-1);t<=n;){if(e[t]!=null)return!0;t++}return!1}function yc(e,t,n){let o=n.min,l=n.max,r=ce(o.pad,0),s=ce(l.pad,0),a=ce(o.hard,-ge),u=ce(l.hard,ge),d=ce(o.soft,ge),h=ce(l.soft,-ge),$=ce(o.mode,0),_=ce(l.mode,0),g=t-e,y=wn(g),C=ht(je(e),je(t)),T=wn(C),L=je(T-y);(g<1e-24||L>10)&&(g=0,(e==0||t==0)&&(g=1e-24,$==2&&d!=ge&&(r=0),_==2&&h!=-ge&&(s=0)));let b=g||C||1e3,A=wn(b),x=No(10,Lt(A)),Q=b*(g==0?e==0?.1:1:r),R=_e(eu(e-Q,x/10),24),X=e>=d&&($==1||$==3&&R<=d||$==2&&R>=d)?d:ge,W=ht(a,R<X&&e>=X?X:en(X,R)),te=b*(g==0?t==0?.1:1:s),z=_e(pr(t+te,x/10),24),M=t<=h&&(_==1||_==3&&z>=h||_==2&&z<=h)?h:-ge,G=en(u,z>M&&t<=M?M:ht(M,z));return W==G&&W==0&&(G=100),[W,G]}var Dp=new Intl.NumberFormat(Ho?Cp.language:"en-US"),Js=e=>Dp.format(e),Pt=Math,ir=Pt.PI,je=Pt.abs,Lt=Pt.floor,Ue=Pt.round,Wt=Pt.ceil,en=Pt.min,ht=Pt.max,No=Pt.pow,bc=Pt.sign,wn=Pt.log10,Jc=Pt.log2,Np=(e,t=1)=>Pt.sinh(e)*t,Ls=(e,t=1)=>Pt.asinh(e/t),ge=1/0;function Sc(e){return(wn((e^e>>31)-(e>>31))|0)+1}function Fs(e,t,n){return en(ht(e,t),n)}function Qc(e){return typeof e=="function"}function le(e){return Qc(e)?e:()=>e}var Op=()=>{},Zc=e=>e,Xc=(e,t)=>t,Rp=e=>null,xc=e=>!0,kc=(e,t)=>e==t,Ip=/\.\d*?(?=9{6,}|0{6,})/gm,ro=e=>{if(nu(e)||Dn.has(e))return e;let t=`${e}`,n=t.match(Ip);if(n==null)return e;let o=n[0].length-1;if(t.indexOf("e-")!=-1){let[l,r]=t.split("e");return+`${ro(l)}e${r}`}return _e(e,o)};function to(e,t){return ro(_e(ro(e/t))*t)}function pr(e,t){return ro(Wt(ro(e/t))*t)}function eu(e,t){return ro(Lt(ro(e/t))*t)}function _e(e,t=0){if(nu(e))return e;let n=10**t,o=e*n*(1+Number.EPSILON);return Ue(o)/n}var Dn=new Map;function tu(e){return((""+e).split(".")[1]||"").length}function ml(e,t,n,o){let l=[],r=o.map(tu);for(let s=t;s<n;s++){let a=je(s),u=_e(No(e,s),a);for(let d=0;d<o.length;d++){let h=e==10?+`${o[d]}e${s}`:o[d]*u,$=(s>=0?0:a)+(s>=r[d]?0:r[d]),_=e==10?h:_e(h,$);l.push(_),Dn.set(_,$)}}return l}var pl={},Qs=[],Oo=[null,null],Pn=Array.isArray,nu=Number.isInteger,Hp=e=>e===void 0;function Tc(e){return typeof e=="string"}function mr(e){let t=!1;if(e!=null){let n=e.constructor;t=n==null||n==Object}return t}function Fp(e){return e!=null&&typeof e=="object"}var Bp=Object.getPrototypeOf(Uint8Array),ou="__proto__";function Ro(e,t=mr){let n;if(Pn(e)){let o=e.find(l=>l!=null);if(Pn(o)||t(o)){n=Array(e.length);for(let l=0;l<e.length;l++)n[l]=Ro(e[l],t)}else n=e.slice()}else if(e instanceof Bp)n=e.slice();else if(t(e)){n={};for(let o in e)o!=ou&&(n[o]=Ro(e[o],t))}else n=e;return n}function Re(e){let t=arguments;for(let n=1;n<t.length;n++){let o=t[n];for(let l in o)l!=ou&&(mr(e[l])?Re(e[l],Ro(o[l])):e[l]=Ro(o[l]))}return e}var Vp=0,Up=1,jp=2;function zp(e,t,n){for(let o=0,l,r=-1;o<t.length;o++){let s=t[o];if(s>r){for(l=s-1;l>=0&&e[l]==null;)e[l--]=null;for(l=s+1;l<n&&e[l]==null;)e[r=l++]=null}}}function Wp(e,t){if(Yp(e)){let s=e[0].slice();for(let a=1;a<e.length;a++)s.push(...e[a].slice(1));return Kp(s[0])||(s=qp(s)),s}let n=new Set;for(let s=0;s<e.length;s++){let u=e[s][0],d=u.length;for(let h=0;h<d;h++)n.add(u[h])}let o=[Array.from(n).sort((s,a)=>s-a)],l=o[0].length,r=new Map;for(let s=0;s<l;s++)r.set(o[0][s],s);for(let s=0;s<e.length;s++){let a=e[s],u=a[0];for(let d=1;d<a.length;d++){let h=a[d],$=Array(l).fill(void 0),_=t?t[s][d]:Up,g=[];for(let y=0;y<h.length;y++){let C=h[y],T=r.get(u[y]);C===null?_!=Vp&&($[T]=C,_==jp&&g.push(T)):$[T]=C}zp($,g,l),o.push($)}}return o}var Gp=typeof queueMicrotask>"u"?e=>Promise.resolve().then(e):queueMicrotask;function qp(e){let t=e[0],n=t.length,o=Array(n);for(let r=0;r<o.length;r++)o[r]=r;o.sort((r,s)=>t[r]-t[s]);let l=[];for(let r=0;r<e.length;r++){let s=e[r],a=Array(n);for(let u=0;u<n;u++)a[u]=s[o[u]];l.push(a)}return l}function Yp(e){let t=e[0][0],n=t.length;for(let o=1;o<e.length;o++){let l=e[o][0];if(l.length!=n)return!1;if(l!=t){for(let r=0;r<n;r++)if(l[r]!=t[r])return!1}}return!0}function Kp(e,t=100){let n=e.length;if(n<=1)return!0;let o=0,l=n-1;for(;o<=l&&e[o]==null;)o++;for(;l>=o&&e[l]==null;)l--;if(l<=o)return!0;let r=ht(1,Lt((l-o+1)/t));for(let s=e[o],a=o+r;a<=l;a+=r){let u=e[a];if(u!=null){if(u<=s)return!1;s=u}}return!0}var lu=["January","February","March","April","May","June","July","August","September","October","November","December"],ru=["Sunday","Monday","Tuesday","Wednesday","Thursday","Friday","Saturday"];function su(e){return e.slice(0,3)}var Jp=ru.map(su),Qp=lu.map(su),Zp={MMMM:lu,MMM:Qp,WWWW:ru,WWW:Jp};function al(e){return(e<10?"0":"")+e}function Xp(e){return(e<10?"00":e<100?"0":"")+e}var em={YYYY:e=>e.getFullYear(),YY:e=>(e.getFullYear()+"").slice(2),MMMM:(e,t)=>t.MMMM[e.getMonth()],MMM:(e,t)=>t.MMM[e.getMonth()],MM:e=>al(e.getMonth()+1),M:e=>e.getMonth()+1,DD:e=>al(e.getDate()),D:e=>e.getDate(),WWWW:(e,t)=>t.WWWW[e.getDay()],WWW:(e,t)=>t.WWW[e.getDay()],HH:e=>al(e.getHours()),H:e=>e.getHours(),h:e=>{let t=e.getHours();return t==0?12:t>12?t-12:t},AA:e=>e.getHours()>=12?"PM":"AM",aa:e=>e.getHours()>=12?"pm":"am",a:e=>e.getHours()>=12?"p":"a",mm:e=>al(e.getMinutes()),m:e=>e.getMinutes(),ss:e=>al(e.getSeconds()),s:e=>e.getSeconds(),fff:e=>Xp(e.getMilliseconds())};function Zs(e,t){t=t||Zp;let n=[],o=/\{([a-z]+)\}|[^{]+/gi,l;for(;l=o.exec(e);)n.push(l[0][0]=="{"?em[l[1]]:l[0]);return r=>{let s="";for(let a=0;a<n.length;a++)s+=typeof n[a]=="string"?n[a]:n[a](r,t);return s}}var tm=new Intl.DateTimeFormat().resolvedOptions().timeZone;function nm(e,t){let n;return t=="UTC"||t=="Etc/UTC"?n=new Date(+e+e.getTimezoneOffset()*6e4):t==tm?n=e:(n=new Date(e.toLocaleString("en-US",{timeZone:t})),n.setMilliseconds(e.getMilliseconds())),n}var iu=e=>e%1==0,ur=[1,2,2.5,5],om=ml(10,-32,0,ur),au=ml(10,0,32,ur),lm=au.filter(iu),no=om.concat(au),Xs=`
`,cu="{YYYY}",Cc=Xs+cu,uu="{M}/{D}",fl=Xs+uu,rr=fl+"/{YY}",fu="{aa}",rm="{h}:{mm}",Po=rm+fu,Ec=Xs+Po,Mc=":{ss}",pe=null;function du(e){let t=e*1e3,n=t*60,o=n*60,l=o*24,r=l*30,s=l*365,u=(e==1?ml(10,0,3,ur).filter(iu):ml(10,-3,0,ur)).concat([t,t*5,t*10,t*15,t*30,n,n*5,n*10,n*15,n*30,o,o*2,o*3,o*4,o*6,o*8,o*12,l,l*2,l*3,l*4,l*5,l*6,l*7,l*8,l*9,l*10,l*15,r,r*2,r*3,r*4,r*6,s,s*2,s*5,s*10,s*25,s*50,s*100]),d=[[s,cu,pe,pe,pe,pe,pe,pe,1],[l*28,"{MMM}",Cc,pe,pe,pe,pe,pe,1],[l,uu,Cc,pe,pe,pe,pe,pe,1],[o,"{h}"+fu,rr,pe,fl,pe,pe,pe,1],[n,Po,rr,pe,fl,pe,pe,pe,1],[t,Mc,rr+" "+Po,pe,fl+" "+Po,pe,Ec,pe,1],[e,Mc+".{fff}",rr+" "+Po,pe,fl+" "+Po,pe,Ec,pe,1]];function h($){return(_,g,y,C,T,L)=>{let b=[],A=T>=s,x=T>=r&&T<s,Q=$(y),R=_e(Q*e,3),X=Ps(Q.getFullYear(),A?0:Q.getMonth(),x||A?1:Q.getDate()),W=_e(X*e,3);if(x||A){let te=x?T/r:0,z=A?T/s:0,M=R==W?R:_e(Ps(X.getFullYear()+z,X.getMonth()+te,1)*e,3),G=new Date(Ue(M/e)),D=G.getFullYear(),K=G.getMonth();for(let j=0;M<=C;j++){let re=Ps(D+z*j,K+te*j,1),U=re-$(_e(re*e,3));M=_e((+re+U)*e,3),M<=C&&b.push(M)}}else{let te=T>=l?l:T,z=Lt(y)-Lt(R),M=W+z+pr(R-W,te);b.push(M);let G=$(M),D=G.getHours()+G.getMinutes()/n+G.getSeconds()/o,K=T/o,j=_.axes[g]._space,re=L/j;for(;M=_e(M+T,e==1?0:3),!(M>C);)if(K>1){let U=Lt(_e(D+K,6))%24,ie=$(M).getHours()-U;ie>1&&(ie=-1),M-=ie*o,D=(D+K)%24;let me=b[b.length-1];_e((M-me)/T,3)*re>=.7&&b.push(M)}else b.push(M)}return b}}return[u,d,h]}var[sm,im,am]=du(1),[cm,um,fm]=du(.001);ml(2,-53,53,[1]);function Ac(e,t){return e.map(n=>n.map((o,l)=>l==0||l==8||o==null?o:t(l==1||n[8]==0?o:n[1]+o)))}function Lc(e,t){return(n,o,l,r,s)=>{let a=t.find(y=>s>=y[0])||t[t.length-1],u,d,h,$,_,g;return o.map(y=>{let C=e(y),T=C.getFullYear(),L=C.getMonth(),b=C.getDate(),A=C.getHours(),x=C.getMinutes(),Q=C.getSeconds(),R=T!=u&&a[2]||L!=d&&a[3]||b!=h&&a[4]||A!=$&&a[5]||x!=_&&a[6]||Q!=g&&a[7]||a[1];return u=T,d=L,h=b,$=A,_=x,g=Q,R(C)})}}function dm(e,t){let n=Zs(t);return(o,l,r,s,a)=>l.map(u=>n(e(u)))}function Ps(e,t,n){return new Date(e,t,n)}function Pc(e,t){return t(e)}var pm="{YYYY}-{MM}-{DD} {h}:{mm}{aa}";function Dc(e,t){return(n,o,l,r)=>r==null?Gs:t(e(o))}function mm(e,t){let n=e.series[t];return n.width?n.stroke(e,t):n.points.width?n.points.stroke(e,t):null}function hm(e,t){return e.series[t].fill(e,t)}var $m={show:!0,live:!0,isolate:!1,mount:Op,markers:{show:!0,width:2,stroke:mm,fill:hm,dash:"solid"},idx:null,idxs:null,values:[]};function gm(e,t){let n=e.cursor.points,o=zt(),l=n.size(e,t);ke(o,cl,l),ke(o,ul,l);let r=l/-2;ke(o,"marginLeft",r),ke(o,"marginTop",r);let s=n.width(e,t,l);return s&&ke(o,"borderWidth",s),o}function _m(e,t){let n=e.series[t].points;return n._fill||n._stroke}function vm(e,t){let n=e.series[t].points;return n._stroke||n._fill}function wm(e,t){return e.series[t].points.size}var Ds=[0,0];function ym(e,t,n){return Ds[0]=t,Ds[1]=n,Ds}function sr(e,t,n,o=!0){return l=>{l.button==0&&(!o||l.target==t)&&n(l)}}function Ns(e,t,n,o=!0){return l=>{(!o||l.target==t)&&n(l)}}var bm={show:!0,x:!0,y:!0,lock:!1,move:ym,points:{one:!1,show:gm,size:wm,width:0,stroke:vm,fill:_m},bind:{mousedown:sr,mouseup:sr,click:sr,dblclick:sr,mousemove:Ns,mouseleave:Ns,mouseenter:Ns},drag:{setScale:!0,x:!0,y:!1,dist:0,uni:null,click:(e,t)=>{t.stopPropagation(),t.stopImmediatePropagation()},_x:!1,_y:!1},focus:{dist:(e,t,n,o,l)=>o-l,prox:-1,bias:0},hover:{skip:[void 0],prox:null,bias:0},left:-10,top:-10,idx:null,dataIdx:null,idxs:null,event:null},pu={show:!0,stroke:"rgba(0,0,0,0.07)",width:2},ei=Re({},pu,{filter:Xc}),mu=Re({},ei,{size:10}),hu=Re({},pu,{show:!1}),ti='12px system-ui, -apple-system, "Segoe UI", Roboto, "Helvetica Neue", Arial, "Noto Sans", sans-serif, "Apple Color Emoji", "Segoe UI Emoji", "Segoe UI Symbol", "Noto Color Emoji"',$u="bold "+ti,gu=1.5,Nc={show:!0,scale:"x",stroke:Ws,space:50,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:$u,side:2,grid:ei,ticks:mu,border:hu,font:ti,lineGap:gu,rotate:0},Sm="Value",xm="Time",Oc={show:!0,scale:"x",auto:!1,sorted:1,min:ge,max:-ge,idxs:[]};function km(e,t,n,o,l){return t.map(r=>r==null?"":Js(r))}function Tm(e,t,n,o,l,r,s){let a=[],u=Dn.get(l)||0;n=s?n:_e(pr(n,l),u);for(let d=n;d<=o;d=_e(d+l,u))a.push(Object.is(d,-0)?0:d);return a}function Bs(e,t,n,o,l,r,s){let a=[],u=e.scales[e.axes[t].scale].log,d=u==10?wn:Jc,h=Lt(d(n));l=No(u,h),u==10&&(l=no[Xt(l,no)]);let $=n,_=l*u;u==10&&(_=no[Xt(_,no)]);do a.push($),$=$+l,u==10&&!Dn.has($)&&($=_e($,Dn.get(l))),$>=_&&(l=$,_=l*u,u==10&&(_=no[Xt(_,no)]));while($<=o);return a}function Cm(e,t,n,o,l,r,s){let u=e.scales[e.axes[t].scale].asinh,d=o>u?Bs(e,t,ht(u,n),o,l):[u],h=o>=0&&n<=0?[0]:[];return(n<-u?Bs(e,t,ht(u,-o),-n,l):[u]).reverse().map(_=>-_).concat(h,d)}var _u=/./,Em=/[12357]/,Mm=/[125]/,Rc=/1/,Vs=(e,t,n,o)=>e.map((l,r)=>t==4&&l==0||r%o==0&&n.test(l.toExponential()[l<0?1:0])?l:null);function Am(e,t,n,o,l){let r=e.axes[n],s=r.scale,a=e.scales[s],u=e.valToPos,d=r._space,h=u(10,s),$=u(9,s)-h>=d?_u:u(7,s)-h>=d?Em:u(5,s)-h>=d?Mm:Rc;if($==Rc){let _=je(u(1,s)-h);if(_<d)return Vs(t.slice().reverse(),a.distr,$,Wt(d/_)).reverse()}return Vs(t,a.distr,$,1)}function Lm(e,t,n,o,l){let r=e.axes[n],s=r.scale,a=r._space,u=e.valToPos,d=je(u(1,s)-u(2,s));return d<a?Vs(t.slice().reverse(),3,_u,Wt(a/d)).reverse():t}function Pm(e,t,n,o){return o==null?Gs:t==null?"":Js(t)}var Ic={show:!0,scale:"y",stroke:Ws,space:30,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:$u,side:3,grid:ei,ticks:mu,border:hu,font:ti,lineGap:gu,rotate:0};function Dm(e,t){let n=3+(e||1)*2;return _e(n*t,3)}function Nm(e,t){let{scale:n,idxs:o}=e.series[0],l=e._data[0],r=e.valToPos(l[o[0]],n,!0),s=e.valToPos(l[o[1]],n,!0),a=je(s-r),u=e.series[t],d=a/(u.points.space*fe);return o[1]-o[0]<=d}var Hc={scale:null,auto:!0,sorted:0,min:ge,max:-ge},vu=(e,t,n,o,l)=>l,Fc={show:!0,auto:!0,sorted:0,gaps:vu,alpha:1,facets:[Re({},Hc,{scale:"x"}),Re({},Hc,{scale:"y"})]},Bc={scale:"y",auto:!0,sorted:0,show:!0,spanGaps:!1,gaps:vu,alpha:1,points:{show:Nm,filter:null},values:null,min:ge,max:-ge,idxs:[],path:null,clip:null};function Om(e,t,n,o,l){return n/10}var wu={time:!0,auto:!0,distr:1,log:10,asinh:1,min:null,max:null,dir:1,ori:0},Rm=Re({},wu,{time:!1,ori:1}),Vc={};function yu(e,t){let n=Vc[e];return n||(n={key:e,plots:[],sub(o){n.plots.push(o)},unsub(o){n.plots=n.plots.filter(l=>l!=o)},pub(o,l,r,s,a,u,d){for(let h=0;h<n.plots.length;h++)n.plots[h]!=l&&n.plots[h].pub(o,l,r,s,a,u,d)}},e!=null&&(Vc[e]=n)),n}var Io=1,Us=2;function so(e,t,n){let o=e.mode,l=e.series[t],r=o==2?e._data[t]:e._data,s=e.scales,a=e.bbox,u=r[0],d=o==2?r[1]:r[t],h=o==2?s[l.facets[0].scale]:s[e.series[0].scale],$=o==2?s[l.facets[1].scale]:s[l.scale],_=a.left,g=a.top,y=a.width,C=a.height,T=e.valToPosH,L=e.valToPosV;return h.ori==0?n(l,u,d,h,$,T,L,_,g,y,C,$r,Fo,_r,Su,ku):n(l,u,d,h,$,L,T,g,_,C,y,gr,Bo,li,xu,Tu)}function ni(e,t){let n=0,o=0,l=ce(e.bands,Qs);for(let r=0;r<l.length;r++){let s=l[r];s.series[0]==t?n=s.dir:s.series[1]==t&&(s.dir==1?o|=1:o|=2)}return[n,o==1?-1:o==2?1:o==3?2:0]}function Im(e,t,n,o,l){let r=e.mode,s=e.series[t],a=r==2?s.facets[1].scale:s.scale,u=e.scales[a];return l==-1?u.min:l==1?u.max:u.distr==3?u.dir==1?u.min:u.max:0}function yn(e,t,n,o,l,r){return so(e,t,(s,a,u,d,h,$,_,g,y,C,T)=>{let L=s.pxRound,b=d.dir*(d.ori==0?1:-1),A=d.ori==0?Fo:Bo,x,Q;b==1?(x=n,Q=o):(x=o,Q=n);let R=L($(a[x],d,C,g)),X=L(_(u[x],h,T,y)),W=L($(a[Q],d,C,g)),te=L(_(r==1?h.max:h.min,h,T,y)),z=new Path2D(l);return A(z,W,te),A(z,R,te),A(z,R,X),z})}function hr(e,t,n,o,l,r){let s=null;if(e.length>0){s=new Path2D;let a=t==0?_r:li,u=n;for(let $=0;$<e.length;$++){let _=e[$];if(_[1]>_[0]){let g=_[0]-u;g>0&&a(s,u,o,g,o+r),u=_[1]}}let d=n+l-u,h=10;d>0&&a(s,u,o-h/2,d,o+r+h)}return s}function Hm(e,t,n){let o=e[e.length-1];o&&o[0]==t?o[1]=n:e.push([t,n])}function oi(e,t,n,o,l,r,s){let a=[],u=e.length;for(let d=l==1?n:o;d>=n&&d<=o;d+=l)if(t[d]===null){let $=d,_=d;if(l==1)for(;++d<=o&&t[d]===null;)_=d;else for(;--d>=n&&t[d]===null;)_=d;let g=r(e[$]),y=_==$?g:r(e[_]),C=$-l;g=s<=0&&C>=0&&C<u?r(e[C]):g;let L=_+l;y=s>=0&&L>=0&&L<u?r(e[L]):y,y>=g&&a.push([g,y])}return a}function Uc(e){return e==0?Zc:e==1?Ue:t=>to(t,e)}function bu(e){let t=e==0?$r:gr,n=e==0?(l,r,s,a,u,d)=>{l.arcTo(r,s,a,u,d)}:(l,r,s,a,u,d)=>{l.arcTo(s,r,u,a,d)},o=e==0?(l,r,s,a,u)=>{l.rect(r,s,a,u)}:(l,r,s,a,u)=>{l.rect(s,r,u,a)};return(l,r,s,a,u,d=0,h=0)=>{d==0&&h==0?o(l,r,s,a,u):(d=en(d,a/2,u/2),h=en(h,a/2,u/2),t(l,r+d,s),n(l,r+a,s,r+a,s+u,d),n(l,r+a,s+u,r,s+u,h),n(l,r,s+u,r,s,h),n(l,r,s,r+a,s,d),l.closePath())}}var $r=(e,t,n)=>{e.moveTo(t,n)},gr=(e,t,n)=>{e.moveTo(n,t)},Fo=(e,t,n)=>{e.lineTo(t,n)},Bo=(e,t,n)=>{e.lineTo(n,t)},_r=bu(0),li=bu(1),Su=(e,t,n,o,l,r)=>{e.arc(t,n,o,l,r)},xu=(e,t,n,o,l,r)=>{e.arc(n,t,o,l,r)},ku=(e,t,n,o,l,r,s)=>{e.bezierCurveTo(t,n,o,l,r,s)},Tu=(e,t,n,o,l,r,s)=>{e.bezierCurveTo(n,t,l,o,s,r)};function Cu(e){return(t,n,o,l,r)=>so(t,n,(s,a,u,d,h,$,_,g,y,C,T)=>{let{pxRound:L,points:b}=s,A,x;d.ori==0?(A=$r,x=Su):(A=gr,x=xu);let Q=_e(b.width*fe,3),R=(b.size-b.width)/2*fe,X=_e(R*2,3),W=new Path2D,te=new Path2D,{left:z,top:M,width:G,height:D}=t.bbox;_r(te,z-X,M-X,G+X*2,D+X*2);let K=j=>{if(u[j]!=null){let re=L($(a[j],d,C,g)),U=L(_(u[j],h,T,y));A(W,re+R,U),x(W,re,U,R,0,ir*2)}};if(r)r.forEach(K);else for(let j=o;j<=l;j++)K(j);return{stroke:Q>0?W:null,fill:W,clip:te,flags:Io|Us}})}function Eu(e){return(t,n,o,l,r,s)=>{o!=l&&(r!=o&&s!=o&&e(t,n,o),r!=l&&s!=l&&e(t,n,l),e(t,n,s))}}var Fm=Eu(Fo),Bm=Eu(Bo);function Mu(e){let t=ce(e?.alignGaps,0);return(n,o,l,r)=>so(n,o,(s,a,u,d,h,$,_,g,y,C,T)=>{[l,r]=fr(u,l,r);let L=s.pxRound,b=D=>L($(D,d,C,g)),A=D=>L(_(D,h,T,y)),x,Q;d.ori==0?(x=Fo,Q=Fm):(x=Bo,Q=Bm);let R=d.dir*(d.ori==0?1:-1),X={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:Io},W=X.stroke,te=!1;if(r-l>=C*4){let D=B=>n.posToVal(B,d.key,!0),K=null,j=null,re,U,$t,Te=b(a[R==1?l:r]),ie=b(a[l]),me=b(a[r]),ne=D(R==1?ie+1:me-1);for(let B=R==1?l:r;B>=l&&B<=r;B+=R){let Ie=a[B],Ce=(R==1?Ie<ne:Ie>ne)?Te:b(Ie),de=u[B];Ce==Te?de!=null?(U=de,K==null?(x(W,Ce,A(U)),re=K=j=U):U<K?K=U:U>j&&(j=U)):de===null&&(te=!0):(K!=null&&Q(W,Te,A(K),A(j),A(re),A(U)),de!=null?(U=de,x(W,Ce,A(U)),K=j=re=U):(K=j=null,de===null&&(te=!0)),Te=Ce,ne=D(Te+R))}K!=null&&K!=j&&$t!=Te&&Q(W,Te,A(K),A(j),A(re),A(U))}else for(let D=R==1?l:r;D>=l&&D<=r;D+=R){let K=u[D];K===null?te=!0:K!=null&&x(W,b(a[D]),A(K))}let[M,G]=ni(n,o);if(s.fill!=null||M!=0){let D=X.fill=new Path2D(W),K=s.fillTo(n,o,s.min,s.max,M),j=A(K),re=b(a[l]),U=b(a[r]);R==-1&&([U,re]=[re,U]),x(D,U,j),x(D,re,j)}if(!s.spanGaps){let D=[];te&&D.push(...oi(a,u,l,r,R,b,t)),X.gaps=D=s.gaps(n,o,l,r,D),X.clip=hr(D,d.ori,g,y,C,T)}return G!=0&&(X.band=G==2?[yn(n,o,l,r,W,-1),yn(n,o,l,r,W,1)]:yn(n,o,l,r,W,G)),X})}function Vm(e){let t=ce(e.align,1),n=ce(e.ascDesc,!1),o=ce(e.alignGaps,0),l=ce(e.extend,!1);return(r,s,a,u)=>so(r,s,(d,h,$,_,g,y,C,T,L,b,A)=>{[a,u]=fr($,a,u);let x=d.pxRound,{left:Q,width:R}=r.bbox,X=ie=>x(y(ie,_,b,T)),W=ie=>x(C(ie,g,A,L)),te=_.ori==0?Fo:Bo,z={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:Io},M=z.stroke,G=_.dir*(_.ori==0?1:-1),D=W($[G==1?a:u]),K=X(h[G==1?a:u]),j=K,re=K;l&&t==-1&&(re=Q,te(M,re,D)),te(M,K,D);for(let ie=G==1?a:u;ie>=a&&ie<=u;ie+=G){let me=$[ie];if(me==null)continue;let ne=X(h[ie]),B=W(me);t==1?te(M,ne,D):te(M,j,B),te(M,ne,B),D=B,j=ne}let U=j;l&&t==1&&(U=Q+R,te(M,U,D));let[$t,Te]=ni(r,s);if(d.fill!=null||$t!=0){let ie=z.fill=new Path2D(M),me=d.fillTo(r,s,d.min,d.max,$t),ne=W(me);te(ie,U,ne),te(ie,re,ne)}if(!d.spanGaps){let ie=[];ie.push(...oi(h,$,a,u,G,X,o));let me=d.width*fe/2,ne=n||t==1?me:-me,B=n||t==-1?-me:me;ie.forEach(Ie=>{Ie[0]+=ne,Ie[1]+=B}),z.gaps=ie=d.gaps(r,s,a,u,ie),z.clip=hr(ie,_.ori,T,L,b,A)}return Te!=0&&(z.band=Te==2?[yn(r,s,a,u,M,-1),yn(r,s,a,u,M,1)]:yn(r,s,a,u,M,Te)),z})}function jc(e,t,n,o,l,r,s=ge){if(e.length>1){let a=null;for(let u=0,d=1/0;u<e.length;u++)if(t[u]!==void 0){if(a!=null){let h=je(e[u]-e[a]);h<d&&(d=h,s=je(n(e[u],o,l,r)-n(e[a],o,l,r)))}a=u}}return s}function Um(e){e=e||pl;let t=ce(e.size,[.6,ge,1]),n=e.align||0,o=e.gap||0,l=e.radius;l=l==null?[0,0]:typeof l=="number"?[l,0]:l;let r=le(l),s=1-t[0],a=ce(t[1],ge),u=ce(t[2],1),d=ce(e.disp,pl),h=ce(e.each,g=>{}),{fill:$,stroke:_}=d;return(g,y,C,T)=>so(g,y,(L,b,A,x,Q,R,X,W,te,z,M)=>{let G=L.pxRound,D=n,K=o*fe,j=a*fe,re=u*fe,U,$t;x.ori==0?[U,$t]=r(g,y):[$t,U]=r(g,y);let Te=x.dir*(x.ori==0?1:-1),ie=x.ori==0?_r:li,me=x.ori==0?h:(O,ve,He,uo,In,nn,Hn)=>{h(O,ve,He,In,uo,Hn,nn)},ne=ce(g.bands,Qs).find(O=>O.series[0]==y),B=ne!=null?ne.dir:0,Ie=L.fillTo(g,y,L.min,L.max,B),it=G(X(Ie,Q,M,te)),Ce,de,Gt,bt=z,Me=G(L.width*fe),tn=!1,mn=null,Dt=null,bn=null,io=null;$!=null&&(Me==0||_!=null)&&(tn=!0,mn=$.values(g,y,C,T),Dt=new Map,new Set(mn).forEach(O=>{O!=null&&Dt.set(O,new Path2D)}),Me>0&&(bn=_.values(g,y,C,T),io=new Map,new Set(bn).forEach(O=>{O!=null&&io.set(O,new Path2D)})));let{x0:ao,size:Vo}=d;if(ao!=null&&Vo!=null){D=1,b=ao.values(g,y,C,T),ao.unit==2&&(b=b.map(He=>g.posToVal(W+He*z,x.key,!0)));let O=Vo.values(g,y,C,T);Vo.unit==2?de=O[0]*z:de=R(O[0],x,z,W)-R(0,x,z,W),bt=jc(b,A,R,x,z,W,bt),Gt=bt-de+K}else bt=jc(b,A,R,x,z,W,bt),Gt=bt*s+K,de=bt-Gt;Gt<1&&(Gt=0),Me>=de/2&&(Me=0),Gt<5&&(G=Zc);let hl=Gt>0,On=bt-Gt-(hl?Me:0);de=G(Fs(On,re,j)),Ce=(D==0?de/2:D==Te?0:de)-D*Te*((D==0?K/2:0)+(hl?Me/2:0));let at={stroke:null,fill:null,clip:null,band:null,gaps:null,flags:0},co=tn?null:new Path2D,hn=null;if(ne!=null)hn=g.data[ne.series[1]];else{let{y0:O,y1:ve}=d;O!=null&&ve!=null&&(A=ve.values(g,y,C,T),hn=O.values(g,y,C,T))}let Rn=U*de,ee=$t*de;for(let O=Te==1?C:T;O>=C&&O<=T;O+=Te){let ve=A[O];if(ve==null)continue;if(hn!=null){let gt=hn[O]??0;if(ve-gt==0)continue;it=X(gt,Q,M,te)}let He=x.distr!=2||d!=null?b[O]:O,uo=R(He,x,z,W),In=X(ce(ve,Ie),Q,M,te),nn=G(uo-Ce),Hn=G(ht(In,it)),St=G(en(In,it)),Nt=Hn-St;if(ve!=null){let gt=ve<0?ee:Rn,qt=ve<0?Rn:ee;tn?(Me>0&&bn[O]!=null&&ie(io.get(bn[O]),nn,St+Lt(Me/2),de,ht(0,Nt-Me),gt,qt),mn[O]!=null&&ie(Dt.get(mn[O]),nn,St+Lt(Me/2),de,ht(0,Nt-Me),gt,qt)):ie(co,nn,St+Lt(Me/2),de,ht(0,Nt-Me),gt,qt),me(g,y,O,nn-Me/2,St,de+Me,Nt)}}return Me>0?at.stroke=tn?io:co:tn||(at._fill=L.width==0?L._fill:L._stroke??L._fill,at.width=0),at.fill=tn?Dt:co,at})}function jm(e,t){let n=ce(t?.alignGaps,0);return(o,l,r,s)=>so(o,l,(a,u,d,h,$,_,g,y,C,T,L)=>{[r,s]=fr(d,r,s);let b=a.pxRound,A=U=>b(_(U,h,T,y)),x=U=>b(g(U,$,L,C)),Q,R,X;h.ori==0?(Q=$r,X=Fo,R=ku):(Q=gr,X=Bo,R=Tu);let W=h.dir*(h.ori==0?1:-1),te=A(u[W==1?r:s]),z=te,M=[],G=[];for(let U=W==1?r:s;U>=r&&U<=s;U+=W)if(d[U]!=null){let Te=u[U],ie=A(Te);M.push(z=ie),G.push(x(d[U]))}let D={stroke:e(M,G,Q,X,R,b),fill:null,clip:null,band:null,gaps:null,flags:Io},K=D.stroke,[j,re]=ni(o,l);if(a.fill!=null||j!=0){let U=D.fill=new Path2D(K),$t=a.fillTo(o,l,a.min,a.max,j),Te=x($t);X(U,z,Te),X(U,te,Te)}if(!a.spanGaps){let U=[];U.push(...oi(u,d,r,s,W,A,n)),D.gaps=U=a.gaps(o,l,r,s,U),D.clip=hr(U,h.ori,y,C,T,L)}return re!=0&&(D.band=re==2?[yn(o,l,r,s,K,-1),yn(o,l,r,s,K,1)]:yn(o,l,r,s,K,re)),D})}function zm(e){return jm(Wm,e)}function Wm(e,t,n,o,l,r){let s=e.length;if(s<2)return null;let a=new Path2D;if(n(a,e[0],t[0]),s==2)o(a,e[1],t[1]);else{let u=Array(s),d=Array(s-1),h=Array(s-1),$=Array(s-1);for(let _=0;_<s-1;_++)h[_]=t[_+1]-t[_],$[_]=e[_+1]-e[_],d[_]=h[_]/$[_];u[0]=d[0];for(let _=1;_<s-1;_++)d[_]===0||d[_-1]===0||d[_-1]>0!=d[_]>0?u[_]=0:(u[_]=3*($[_-1]+$[_])/((2*$[_]+$[_-1])/d[_-1]+($[_]+2*$[_-1])/d[_]),isFinite(u[_])||(u[_]=0));u[s-1]=d[s-2];for(let _=0;_<s-1;_++)l(a,e[_]+$[_]/3,t[_]+u[_]*$[_]/3,e[_+1]-$[_]/3,t[_+1]-u[_+1]*$[_]/3,e[_+1],t[_+1])}return a}var js=new Set;function zc(){for(let e of js)e.syncRect(!0)}Ho&&(lo(kp,Do,zc),lo(Tp,Do,zc,!0),lo(ar,Do,()=>{ze.pxRatio=fe}));var Gm=Mu(),qm=Cu();function Wc(e,t,n,o){return(o?[e[0],e[1]].concat(e.slice(2)):[e[0]].concat(e.slice(1))).map((r,s)=>zs(r,s,t,n))}function Ym(e,t){return e.map((n,o)=>o==0?{}:Re({},t,n))}function zs(e,t,n,o){return Re({},t==0?n:o,e)}function Au(e,t,n){return t==null?Oo:[t,n]}var Km=Au;function Jm(e,t,n){return t==null?Oo:cr(t,n,Ks,!0)}function Lu(e,t,n,o){return t==null?Oo:dr(t,n,e.scales[o].log,!1)}var Qm=Lu;function Pu(e,t,n,o){return t==null?Oo:Ys(t,n,e.scales[o].log,!1)}var Zm=Pu;function Xm(e,t,n,o,l){let r=ht(Sc(e),Sc(t)),s=t-e,a=Xt(l/o*s,n);do{let u=n[a],d=o*u/s;if(d>=l&&r+(u<5?Dn.get(u):0)<=17)return[u,d]}while(++a<n.length);return[0,0]}function Gc(e){let t,n;return e=e.replace(/(\d+)px/,(o,l)=>(t=Ue((n=+l)*fe))+"px"),[e,t,n]}function eh(e){e.show&&[e.font,e.labelFont].forEach(t=>{let n=_e(t[2]*fe,1);t[0]=t[0].replace(/[0-9.]+px/,n+"px"),t[1]=n})}function ze(e,t,n){let o={mode:ce(e.mode,1)},l=o.mode;function r(i,c,p,m){let v=c.valToPct(i);return m+p*(c.dir==-1?1-v:v)}function s(i,c,p,m){let v=c.valToPct(i);return m+p*(c.dir==-1?v:1-v)}function a(i,c,p,m){return c.ori==0?r(i,c,p,m):s(i,c,p,m)}o.valToPosH=r,o.valToPosV=s;let u=!1;o.status=0;let d=o.root=zt(ip);if(e.id!=null&&(d.id=e.id),At(d,e.class),e.title){let i=zt(up,d);i.textContent=e.title}let h=Zt("canvas"),$=o.ctx=h.getContext("2d"),_=zt(fp,d);lo("click",_,i=>{i.target===y&&(ye!=bo||Ee!=So)&&Xe.click(o,i)},!0);let g=o.under=zt(dp,_);_.appendChild(h);let y=o.over=zt(pp,_);e=Ro(e);let C=+ce(e.pxAlign,1),T=Uc(C);(e.plugins||[]).forEach(i=>{i.opts&&(e=i.opts(o,e)||e)});let L=e.ms||.001,b=o.series=l==1?Wc(e.series||[],Oc,Bc,!1):Ym(e.series||[null],Fc),A=o.axes=Wc(e.axes||[],Nc,Ic,!0),x=o.scales={},Q=o.bands=e.bands||[];Q.forEach(i=>{i.fill=le(i.fill||null),i.dir=ce(i.dir,-1)});let R=l==2?b[1].facets[0].scale:b[0].scale,X={axes:af,series:nf},W=(e.drawOrder||["axes","series"]).map(i=>X[i]);function te(i){let c=i.distr==3?p=>wn(p>0?p:i.clamp(o,p,i.min,i.max,i.key)):i.distr==4?p=>Ls(p,i.asinh):i.distr==100?p=>i.fwd(p):p=>p;return p=>{let m=c(p),{_min:v,_max:w}=i,S=w-v;return(m-v)/S}}function z(i){let c=x[i];if(c==null){let p=(e.scales||pl)[i]||pl;if(p.from!=null){z(p.from);let m=Re({},x[p.from],p,{key:i});m.valToPct=te(m),x[i]=m}else{c=x[i]=Re({},i==R?wu:Rm,p),c.key=i;let m=c.time,v=c.range,w=Pn(v);if((i!=R||l==2&&!m)&&(w&&(v[0]==null||v[1]==null)&&(v={min:v[0]==null?wc:{mode:1,hard:v[0],soft:v[0]},max:v[1]==null?wc:{mode:1,hard:v[1],soft:v[1]}},w=!1),!w&&mr(v))){let S=v;v=(k,E,P)=>E==null?Oo:cr(E,P,S)}c.range=le(v||(m?Km:i==R?c.distr==3?Qm:c.distr==4?Zm:Au:c.distr==3?Lu:c.distr==4?Pu:Jm)),c.auto=le(w?!1:c.auto),c.clamp=le(c.clamp||Om),c._min=c._max=null,c.valToPct=te(c)}}}z("x"),z("y"),l==1&&b.forEach(i=>{z(i.scale)}),A.forEach(i=>{z(i.scale)});for(let i in e.scales)z(i);let M=x[R],G=M.distr,D,K;M.ori==0?(At(d,ap),D=r,K=s):(At(d,cp),D=s,K=r);let j={};for(let i in x){let c=x[i];(c.min!=null||c.max!=null)&&(j[i]={min:c.min,max:c.max},c.min=c.max=null)}let re=e.tzDate||(i=>new Date(Ue(i/L))),U=e.fmtDate||Zs,$t=L==1?am(re):fm(re),Te=Lc(re,Ac(L==1?im:um,U)),ie=Dc(re,Pc(pm,U)),me=[],ne=o.legend=Re({},$m,e.legend),B=o.cursor=Re({},bm,{drag:{y:l==2}},e.cursor),Ie=ne.show,it=B.show,Ce=ne.markers;ne.idxs=me,Ce.width=le(Ce.width),Ce.dash=le(Ce.dash),Ce.stroke=le(Ce.stroke),Ce.fill=le(Ce.fill);let de,Gt,bt,Me=[],tn=[],mn,Dt=!1,bn={};if(ne.live){let i=b[1]?b[1].values:null;Dt=i!=null,mn=Dt?i(o,1,0):{_:0};for(let c in mn)bn[c]=Gs}if(Ie)if(de=Zt("table",vp,d),bt=Zt("tbody",null,de),ne.mount(o,de),Dt){Gt=Zt("thead",null,de,bt);let i=Zt("tr",null,Gt);Zt("th",null,i);for(var io in mn)Zt("th",ic,i).textContent=io}else At(de,yp),ne.live&&At(de,wp);let ao={show:!0},Vo={show:!1};function hl(i,c){if(c==0&&(Dt||!ne.live||l==2))return Oo;let p=[],m=Zt("tr",bp,bt,bt.childNodes[c]);At(m,i.class),i.show||At(m,oo);let v=Zt("th",null,m);if(Ce.show){let k=zt(Sp,v);if(c>0){let E=Ce.width(o,c);E&&(k.style.border=E+"px "+Ce.dash(o,c)+" "+Ce.stroke(o,c)),k.style.background=Ce.fill(o,c)}}let w=zt(ic,v);i.label instanceof HTMLElement?w.appendChild(i.label):w.textContent=i.label,c>0&&(Ce.show||(w.style.color=i.width>0?Ce.stroke(o,c):Ce.fill(o,c)),at("click",v,k=>{if(B._lock)return;Bn(k);let E=b.indexOf(i);if((k.ctrlKey||k.metaKey)!=ne.isolate){let P=b.some((N,H)=>H>0&&H!=E&&N.show);b.forEach((N,H)=>{H>0&&ln(H,P?H==E?ao:Vo:ao,!0,Ne.setSeries)})}else ln(E,{show:!i.show},!0,Ne.setSeries)},!1),po&&at(fc,v,k=>{B._lock||(Bn(k),ln(b.indexOf(i),ko,!0,Ne.setSeries))},!1));for(var S in mn){let k=Zt("td",xp,m);k.textContent="--",p.push(k)}return[m,p]}let On=new Map;function at(i,c,p,m=!0){let v=On.get(c)||{},w=B.bind[i](o,c,p,m);w&&(lo(i,c,v[i]=w),On.set(c,v))}function co(i,c,p){let m=On.get(c)||{};for(let v in m)(i==null||v==i)&&(Hs(v,c,m[v]),delete m[v]);i==null&&On.delete(c)}let hn=0,Rn=0,ee=0,O=0,ve=0,He=0,uo=ve,In=He,nn=ee,Hn=O,St=0,Nt=0,gt=0,qt=0;o.bbox={};let Sr=!1,$l=!1,fo=!1,Fn=!1,gl=!1,Ot=!1;function xr(i,c,p){(p||i!=o.width||c!=o.height)&&ui(i,c),_o(!1),fo=!0,$l=!0,vo()}function ui(i,c){o.width=hn=ee=i,o.height=Rn=O=c,ve=He=0,Ku(),Ju();let p=o.bbox;St=p.left=to(ve*fe,.5),Nt=p.top=to(He*fe,.5),gt=p.width=to(ee*fe,.5),qt=p.height=to(O*fe,.5)}let Gu=3;function qu(){let i=!1,c=0;for(;!i;){c++;let p=rf(c),m=sf(c);i=c==Gu||p&&m,i||(ui(o.width,o.height),$l=!0)}}function Yu({width:i,height:c}){xr(i,c)}o.setSize=Yu;function Ku(){let i=!1,c=!1,p=!1,m=!1;A.forEach((v,w)=>{if(v.show&&v._show){let{side:S,_size:k}=v,E=S%2,P=v.label!=null?v.labelSize:0,N=k+P;N>0&&(E?(ee-=N,S==3?(ve+=N,m=!0):p=!0):(O-=N,S==0?(He+=N,i=!0):c=!0))}}),Vn[0]=i,Vn[1]=p,Vn[2]=c,Vn[3]=m,ee-=Sn[1]+Sn[3],ve+=Sn[3],O-=Sn[2]+Sn[0],He+=Sn[0]}function Ju(){let i=ve+ee,c=He+O,p=ve,m=He;function v(w,S){switch(w){case 1:return i+=S,i-S;case 2:return c+=S,c-S;case 3:return p-=S,p+S;case 0:return m-=S,m+S}}A.forEach((w,S)=>{if(w.show&&w._show){let k=w.side;w._pos=v(k,w._size),w.label!=null&&(w._lpos=v(k,w.labelSize))}})}if(B.dataIdx==null){let i=B.hover,c=i.skip=new Set(i.skip??[]);c.add(void 0);let p=i.prox=le(i.prox),m=i.bias??=0;B.dataIdx=(v,w,S,k)=>{if(w==0)return S;let E=S,P=p(v,w,S,k)??ge,N=P>=0&&P<ge,H=M.ori==0?ee:O,J=B.left,ue=t[0],ae=t[w];if(c.has(ae[S])){E=null;let oe=null,Y=null,V;if(m==0||m==-1)for(V=S;oe==null&&V-- >0;)c.has(ae[V])||(oe=V);if(m==0||m==1)for(V=S;Y==null&&V++<ae.length;)c.has(ae[V])||(Y=V);if(oe!=null||Y!=null)if(N){let Se=oe==null?-1/0:D(ue[oe],M,H,0),Ae=Y==null?1/0:D(ue[Y],M,H,0),Je=J-Se,he=Ae-J;Je<=he?Je<=P&&(E=oe):he<=P&&(E=Y)}else E=Y==null?oe:oe==null?Y:S-oe<=Y-S?oe:Y}else N&&je(J-D(ue[S],M,H,0))>P&&(E=null);return E}}let Bn=i=>{B.event=i};B.idxs=me,B._lock=!1;let ot=B.points;ot.show=le(ot.show),ot.size=le(ot.size),ot.stroke=le(ot.stroke),ot.width=le(ot.width),ot.fill=le(ot.fill);let on=o.focus=Re({},e.focus||{alpha:.3},B.focus),po=on.prox>=0,mo=po&&ot.one,Rt=[],ho=[],$o=[];function fi(i,c){let p=ot.show(o,c);if(p instanceof HTMLElement)return At(p,_p),At(p,i.class),pn(p,-10,-10,ee,O),y.insertBefore(p,Rt[c]),p}function di(i,c){if(l==1||c>0){let p=l==1&&x[i.scale].time,m=i.value;i.value=p?Tc(m)?Dc(re,Pc(m,U)):m||ie:m||Pm,i.label=i.label||(p?xm:Sm)}if(mo||c>0){i.width=i.width==null?1:i.width,i.paths=i.paths||Gm||Rp,i.fillTo=le(i.fillTo||Im),i.pxAlign=+ce(i.pxAlign,C),i.pxRound=Uc(i.pxAlign),i.stroke=le(i.stroke||null),i.fill=le(i.fill||null),i._stroke=i._fill=i._paths=i._focus=null;let p=Dm(ht(1,i.width),1),m=i.points=Re({},{size:p,width:ht(1,p*.2),stroke:i.stroke,space:p*2,paths:qm,_stroke:null,_fill:null},i.points);m.show=le(m.show),m.filter=le(m.filter),m.fill=le(m.fill),m.stroke=le(m.stroke),m.paths=le(m.paths),m.pxAlign=i.pxAlign}if(Ie){let p=hl(i,c);Me.splice(c,0,p[0]),tn.splice(c,0,p[1]),ne.values.push(null)}if(it){me.splice(c,0,null);let p=null;mo?c==0&&(p=fi(i,c)):c>0&&(p=fi(i,c)),Rt.splice(c,0,p),ho.splice(c,0,0),$o.splice(c,0,0)}Ke("addSeries",c)}function Qu(i,c){c=c??b.length,i=l==1?zs(i,c,Oc,Bc):zs(i,c,{},Fc),b.splice(c,0,i),di(b[c],c)}o.addSeries=Qu;function Zu(i){if(b.splice(i,1),Ie){ne.values.splice(i,1),tn.splice(i,1);let c=Me.splice(i,1)[0];co(null,c.firstChild),c.remove()}it&&(me.splice(i,1),Rt.splice(i,1)[0].remove(),ho.splice(i,1),$o.splice(i,1)),Ke("delSeries",i)}o.delSeries=Zu;let Vn=[!1,!1,!1,!1];function Xu(i,c){if(i._show=i.show,i.show){let p=i.side%2,m=x[i.scale];m==null&&(i.scale=p?b[1].scale:R,m=x[i.scale]);let v=m.time;i.size=le(i.size),i.space=le(i.space),i.rotate=le(i.rotate),Pn(i.incrs)&&i.incrs.forEach(S=>{!Dn.has(S)&&Dn.set(S,tu(S))}),i.incrs=le(i.incrs||(m.distr==2?lm:v?L==1?sm:cm:no)),i.splits=le(i.splits||(v&&m.distr==1?$t:m.distr==3?Bs:m.distr==4?Cm:Tm)),i.stroke=le(i.stroke),i.grid.stroke=le(i.grid.stroke),i.ticks.stroke=le(i.ticks.stroke),i.border.stroke=le(i.border.stroke);let w=i.values;i.values=Pn(w)&&!Pn(w[0])?le(w):v?Pn(w)?Lc(re,Ac(w,U)):Tc(w)?dm(re,w):w||Te:w||km,i.filter=le(i.filter||(m.distr>=3&&m.log==10?Am:m.distr==3&&m.log==2?Lm:Xc)),i.font=Gc(i.font),i.labelFont=Gc(i.labelFont),i._size=i.size(o,null,c,0),i._space=i._rotate=i._incrs=i._found=i._splits=i._values=null,i._size>0&&(Vn[c]=!0,i._el=zt(mp,_))}}function Uo(i,c,p,m){let[v,w,S,k]=p,E=c%2,P=0;return E==0&&(k||w)&&(P=c==0&&!v||c==2&&!S?Ue(Nc.size/3):0),E==1&&(v||S)&&(P=c==1&&!w||c==3&&!k?Ue(Ic.size/2):0),P}let pi=o.padding=(e.padding||[Uo,Uo,Uo,Uo]).map(i=>le(ce(i,Uo))),Sn=o._padding=pi.map((i,c)=>i(o,c,Vn,0)),Ze,We=null,Ge=null,_l=l==1?b[0].idxs:null,Yt=null,jo=!1;function mi(i,c){if(t=i??[],o.data=o._data=t,l==2){Ze=0;for(let p=1;p<b.length;p++)Ze+=t[p][0].length}else{t.length==0&&(o.data=o._data=t=[[]]),Yt=t[0],Ze=Yt.length;let p=t;if(G==2){p=t.slice();let m=p[0]=Array(Ze);for(let v=0;v<Ze;v++)m[v]=v}o._data=t=p}if(_o(!0),Ke("setData"),G==2&&(fo=!0),c!==!1){let p=M;p.auto(o,jo)?kr():kn(R,p.min,p.max),Fn=Fn||B.left>=0,Ot=!0,vo()}}o.setData=mi;function kr(){jo=!0;let i,c;l==1&&(Ze>0?(We=_l[0]=0,Ge=_l[1]=Ze-1,i=t[0][We],c=t[0][Ge],G==2?(i=We,c=Ge):i==c&&(G==3?[i,c]=dr(i,i,M.log,!1):G==4?[i,c]=Ys(i,i,M.log,!1):M.time?c=i+Ue(86400/L):[i,c]=cr(i,c,Ks,!0))):(We=_l[0]=i=null,Ge=_l[1]=c=null)),kn(R,i,c)}let vl,go,Tr,Cr,Er,Mr,Ar,Lr,Pr,_t;function hi(i,c,p,m,v,w){i??=cc,p??=Qs,m??="butt",v??=cc,w??="round",i!=vl&&($.strokeStyle=vl=i),v!=go&&($.fillStyle=go=v),c!=Tr&&($.lineWidth=Tr=c),w!=Er&&($.lineJoin=Er=w),m!=Mr&&($.lineCap=Mr=m),p!=Cr&&$.setLineDash(Cr=p)}function $i(i,c,p,m){c!=go&&($.fillStyle=go=c),i!=Ar&&($.font=Ar=i),p!=Lr&&($.textAlign=Lr=p),m!=Pr&&($.textBaseline=Pr=m)}function Dr(i,c,p,m,v=0){if(m.length>0&&i.auto(o,jo)&&(c==null||c.min==null)){let w=ce(We,0),S=ce(Ge,m.length-1),k=p.min==null?Ap(m,w,S,v,i.distr==3):[p.min,p.max];i.min=en(i.min,p.min=k[0]),i.max=ht(i.max,p.max=k[1])}}let gi={min:null,max:null};function ef(){for(let m in x){let v=x[m];j[m]==null&&(v.min==null||j[R]!=null&&v.auto(o,jo))&&(j[m]=gi)}for(let m in x){let v=x[m];j[m]==null&&v.from!=null&&j[v.from]!=null&&(j[m]=gi)}j[R]!=null&&_o(!0);let i={};for(let m in j){let v=j[m];if(v!=null){let w=i[m]=Ro(x[m],Fp);if(v.min!=null)Re(w,v);else if(m!=R||l==2)if(Ze==0&&w.from==null){let S=w.range(o,null,null,m);w.min=S[0],w.max=S[1]}else w.min=ge,w.max=-ge}}if(Ze>0){b.forEach((m,v)=>{if(l==1){let w=m.scale,S=j[w];if(S==null)return;let k=i[w];if(v==0){let E=k.range(o,k.min,k.max,w);k.min=E[0],k.max=E[1],We=Xt(k.min,t[0]),Ge=Xt(k.max,t[0]),Ge-We>1&&(t[0][We]<k.min&&We++,t[0][Ge]>k.max&&Ge--),m.min=Yt[We],m.max=Yt[Ge]}else m.show&&m.auto&&Dr(k,S,m,t[v],m.sorted);m.idxs[0]=We,m.idxs[1]=Ge}else if(v>0&&m.show&&m.auto){let[w,S]=m.facets,k=w.scale,E=S.scale,[P,N]=t[v],H=i[k],J=i[E];H!=null&&Dr(H,j[k],w,P,w.sorted),J!=null&&Dr(J,j[E],S,N,S.sorted),m.min=S.min,m.max=S.max}});for(let m in i){let v=i[m],w=j[m];if(v.from==null&&(w==null||w.min==null)){let S=v.range(o,v.min==ge?null:v.min,v.max==-ge?null:v.max,m);v.min=S[0],v.max=S[1]}}}for(let m in i){let v=i[m];if(v.from!=null){let w=i[v.from];if(w.min==null)v.min=v.max=null;else{let S=v.range(o,w.min,w.max,m);v.min=S[0],v.max=S[1]}}}let c={},p=!1;for(let m in i){let v=i[m],w=x[m];if(w.min!=v.min||w.max!=v.max){w.min=v.min,w.max=v.max;let S=w.distr;w._min=S==3?wn(w.min):S==4?Ls(w.min,w.asinh):S==100?w.fwd(w.min):w.min,w._max=S==3?wn(w.max):S==4?Ls(w.max,w.asinh):S==100?w.fwd(w.max):w.max,c[m]=p=!0}}if(p){b.forEach((m,v)=>{l==2?v>0&&c.y&&(m._paths=null):c[m.scale]&&(m._paths=null)});for(let m in c)fo=!0,Ke("setScale",m);it&&B.left>=0&&(Fn=Ot=!0)}for(let m in j)j[m]=null}function tf(i){let c=Fs(We-1,0,Ze-1),p=Fs(Ge+1,0,Ze-1);for(;i[c]==null&&c>0;)c--;for(;i[p]==null&&p<Ze-1;)p++;return[c,p]}function nf(){if(Ze>0){let i=b.some(c=>c._focus)&&_t!=on.alpha;i&&($.globalAlpha=_t=on.alpha),b.forEach((c,p)=>{if(p>0&&c.show&&(_i(p,!1),_i(p,!0),c._paths==null)){let m=_t;_t!=c.alpha&&($.globalAlpha=_t=c.alpha);let v=l==2?[0,t[p][0].length-1]:tf(t[p]);c._paths=c.paths(o,p,v[0],v[1]),_t!=m&&($.globalAlpha=_t=m)}}),b.forEach((c,p)=>{if(p>0&&c.show){let m=_t;_t!=c.alpha&&($.globalAlpha=_t=c.alpha),c._paths!=null&&vi(p,!1);{let v=c._paths!=null?c._paths.gaps:null,w=c.points.show(o,p,We,Ge,v),S=c.points.filter(o,p,w,v);(w||S)&&(c.points._paths=c.points.paths(o,p,We,Ge,S),vi(p,!0))}_t!=m&&($.globalAlpha=_t=m),Ke("drawSeries",p)}}),i&&($.globalAlpha=_t=1)}}function _i(i,c){let p=c?b[i].points:b[i];p._stroke=p.stroke(o,i),p._fill=p.fill(o,i)}function vi(i,c){let p=c?b[i].points:b[i],{stroke:m,fill:v,clip:w,flags:S,_stroke:k=p._stroke,_fill:E=p._fill,_width:P=p.width}=p._paths;P=_e(P*fe,3);let N=null,H=P%2/2;c&&E==null&&(E=P>0?"#fff":k);let J=p.pxAlign==1&&H>0;if(J&&$.translate(H,H),!c){let ue=St-P/2,ae=Nt-P/2,oe=gt+P,Y=qt+P;N=new Path2D,N.rect(ue,ae,oe,Y)}c?Nr(k,P,p.dash,p.cap,E,m,v,S,w):of(i,k,P,p.dash,p.cap,E,m,v,S,N,w),J&&$.translate(-H,-H)}function of(i,c,p,m,v,w,S,k,E,P,N){let H=!1;E!=0&&Q.forEach((J,ue)=>{if(J.series[0]==i){let ae=b[J.series[1]],oe=t[J.series[1]],Y=(ae._paths||pl).band;Pn(Y)&&(Y=J.dir==1?Y[0]:Y[1]);let V,Se=null;ae.show&&Y&&Pp(oe,We,Ge)?(Se=J.fill(o,ue)||w,V=ae._paths.clip):Y=null,Nr(c,p,m,v,Se,S,k,E,P,N,V,Y),H=!0}}),H||Nr(c,p,m,v,w,S,k,E,P,N)}let wi=Io|Us;function Nr(i,c,p,m,v,w,S,k,E,P,N,H){hi(i,c,p,m,v),(E||P||H)&&($.save(),E&&$.clip(E),P&&$.clip(P)),H?(k&wi)==wi?($.clip(H),N&&$.clip(N),yl(v,S),wl(i,w,c)):k&Us?(yl(v,S),$.clip(H),wl(i,w,c)):k&Io&&($.save(),$.clip(H),N&&$.clip(N),yl(v,S),$.restore(),wl(i,w,c)):(yl(v,S),wl(i,w,c)),(E||P||H)&&$.restore()}function wl(i,c,p){p>0&&(c instanceof Map?c.forEach((m,v)=>{$.strokeStyle=vl=v,$.stroke(m)}):c!=null&&i&&$.stroke(c))}function yl(i,c){c instanceof Map?c.forEach((p,m)=>{$.fillStyle=go=m,$.fill(p)}):c!=null&&i&&$.fill(c)}function lf(i,c,p,m){let v=A[i],w;if(m<=0)w=[0,0];else{let S=v._space=v.space(o,i,c,p,m),k=v._incrs=v.incrs(o,i,c,p,m,S);w=Xm(c,p,k,m,S)}return v._found=w}function Or(i,c,p,m,v,w,S,k,E,P){let N=S%2/2;C==1&&$.translate(N,N),hi(k,S,E,P,k),$.beginPath();let H,J,ue,ae,oe=v+(m==0||m==3?-w:w);p==0?(J=v,ae=oe):(H=v,ue=oe);for(let Y=0;Y<i.length;Y++)c[Y]!=null&&(p==0?H=ue=i[Y]:J=ae=i[Y],$.moveTo(H,J),$.lineTo(ue,ae));$.stroke(),C==1&&$.translate(-N,-N)}function rf(i){let c=!0;return A.forEach((p,m)=>{if(!p.show)return;let v=x[p.scale];if(v.min==null){p._show&&(c=!1,p._show=!1,_o(!1));return}else p._show||(c=!1,p._show=!0,_o(!1));let w=p.side,S=w%2,{min:k,max:E}=v,[P,N]=lf(m,k,E,S==0?ee:O);if(N==0)return;let H=v.distr==2,J=p._splits=p.splits(o,m,k,E,P,N,H),ue=v.distr==2?J.map(V=>Yt[V]):J,ae=v.distr==2?Yt[J[1]]-Yt[J[0]]:P,oe=p._values=p.values(o,p.filter(o,ue,m,N,ae),m,N,ae);p._rotate=w==2?p.rotate(o,oe,m,N):0;let Y=p._size;p._size=Wt(p.size(o,oe,m,i)),Y!=null&&p._size!=Y&&(c=!1)}),c}function sf(i){let c=!0;return pi.forEach((p,m)=>{let v=p(o,m,Vn,i);v!=Sn[m]&&(c=!1),Sn[m]=v}),c}function af(){for(let i=0;i<A.length;i++){let c=A[i];if(!c.show||!c._show)continue;let p=c.side,m=p%2,v,w,S=c.stroke(o,i),k=p==0||p==3?-1:1,[E,P]=c._found;if(c.label!=null){let ut=c.labelGap*k,Tt=Ue((c._lpos+ut)*fe);$i(c.labelFont[0],S,"center",p==2?"top":ac),$.save(),m==1?(v=w=0,$.translate(Tt,Ue(Nt+qt/2)),$.rotate((p==3?-ir:ir)/2)):(v=Ue(St+gt/2),w=Tt);let zn=Qc(c.label)?c.label(o,i,E,P):c.label;$.fillText(zn,v,w),$.restore()}if(P==0)continue;let N=x[c.scale],H=m==0?gt:qt,J=m==0?St:Nt,ue=c._splits,ae=N.distr==2?ue.map(ut=>Yt[ut]):ue,oe=N.distr==2?Yt[ue[1]]-Yt[ue[0]]:E,Y=c.ticks,V=c.border,Se=Y.show?Y.size:0,Ae=Ue(Se*fe),Je=Ue((c.alignTo==2?c._size-Se-c.gap:c.gap)*fe),he=c._rotate*-ir/180,Le=T(c._pos*fe),xt=(Ae+Je)*k,ct=Le+xt;w=m==0?ct:0,v=m==1?ct:0;let It=c.font[0],Kt=c.align==1?Lo:c.align==2?Es:he>0?Lo:he<0?Es:m==0?"center":p==3?Es:Lo,sn=he||m==1?"middle":p==2?"top":ac;$i(It,S,Kt,sn);let kt=c.font[1]*c.lineGap,Ht=ue.map(ut=>T(a(ut,N,H,J))),Jt=c._values;for(let ut=0;ut<Jt.length;ut++){let Tt=Jt[ut];if(Tt!=null){m==0?v=Ht[ut]:w=Ht[ut],Tt=""+Tt;let zn=Tt.indexOf(`
`)==-1?[Tt]:Tt.split(/\n/gm);for(let ft=0;ft<zn.length;ft++){let Fi=zn[ft];he?($.save(),$.translate(v,w+ft*kt),$.rotate(he),$.fillText(Fi,0,0),$.restore()):$.fillText(Fi,v,w+ft*kt)}}}Y.show&&Or(Ht,Y.filter(o,ae,i,P,oe),m,p,Le,Ae,_e(Y.width*fe,3),Y.stroke(o,i),Y.dash,Y.cap);let an=c.grid;an.show&&Or(Ht,an.filter(o,ae,i,P,oe),m,m==0?2:1,m==0?Nt:St,m==0?qt:gt,_e(an.width*fe,3),an.stroke(o,i),an.dash,an.cap),V.show&&Or([Le],[1],m==0?1:0,m==0?1:2,m==1?Nt:St,m==1?qt:gt,_e(V.width*fe,3),V.stroke(o,i),V.dash,V.cap)}Ke("drawAxes")}function _o(i){b.forEach((c,p)=>{p>0&&(c._paths=null,i&&(l==1?(c.min=null,c.max=null):c.facets.forEach(m=>{m.min=null,m.max=null})))})}let bl=!1,Rr=!1,zo=[];function cf(){Rr=!1;for(let i=0;i<zo.length;i++)Ke(...zo[i]);zo.length=0}function vo(){bl||(Gp(yi),bl=!0)}function uf(i,c=!1){bl=!0,Rr=c,i(o),yi(),c&&zo.length>0&&queueMicrotask(cf)}o.batch=uf;function yi(){if(Sr&&(ef(),Sr=!1),fo&&(qu(),fo=!1),$l){if(ke(g,Lo,ve),ke(g,"top",He),ke(g,cl,ee),ke(g,ul,O),ke(y,Lo,ve),ke(y,"top",He),ke(y,cl,ee),ke(y,ul,O),ke(_,cl,hn),ke(_,ul,Rn),h.width=Ue(hn*fe),h.height=Ue(Rn*fe),A.forEach(({_el:i,_show:c,_size:p,_pos:m,side:v})=>{if(i!=null)if(c){let w=v===3||v===0?p:0,S=v%2==1;ke(i,S?"left":"top",m-w),ke(i,S?"width":"height",p),ke(i,S?"top":"left",S?He:ve),ke(i,S?"height":"width",S?O:ee),Is(i,oo)}else At(i,oo)}),vl=go=Tr=Er=Mr=Ar=Lr=Pr=Cr=null,_t=1,qo(!0),ve!=uo||He!=In||ee!=nn||O!=Hn){_o(!1);let i=ee/nn,c=O/Hn;if(it&&!Fn&&B.left>=0){B.left*=i,B.top*=c,wo&&pn(wo,Ue(B.left),0,ee,O),yo&&pn(yo,0,Ue(B.top),ee,O);for(let p=0;p<Rt.length;p++){let m=Rt[p];m!=null&&(ho[p]*=i,$o[p]*=c,pn(m,Wt(ho[p]),Wt($o[p]),ee,O))}}if(be.show&&!gl&&be.left>=0&&be.width>0){be.left*=i,be.width*=i,be.top*=c,be.height*=c;for(let p in Ur)ke(xo,p,be[p])}uo=ve,In=He,nn=ee,Hn=O}Ke("setSize"),$l=!1}hn>0&&Rn>0&&($.clearRect(0,0,h.width,h.height),Ke("drawClear"),W.forEach(i=>i()),Ke("draw")),be.show&&gl&&(Sl(be),gl=!1),it&&Fn&&(jn(null,!0,!1),Fn=!1),ne.show&&ne.live&&Ot&&(Br(),Ot=!1),u||(u=!0,o.status=1,Ke("ready")),jo=!1,bl=!1}o.redraw=(i,c)=>{fo=c||!1,i!==!1?kn(R,M.min,M.max):vo()};function Ir(i,c){let p=x[i];if(p.from==null){if(Ze==0){let m=p.range(o,c.min,c.max,i);c.min=m[0],c.max=m[1]}if(c.min>c.max){let m=c.min;c.min=c.max,c.max=m}if(Ze>1&&c.min!=null&&c.max!=null&&c.max-c.min<1e-16)return;i==R&&p.distr==2&&Ze>0&&(c.min=Xt(c.min,t[0]),c.max=Xt(c.max,t[0]),c.min==c.max&&c.max++),j[i]=c,Sr=!0,vo()}}o.setScale=Ir;let Hr,Fr,wo,yo,bi,Si,bo,So,xi,ki,ye,Ee,xn=!1,Xe=B.drag,qe=Xe.x,Ye=Xe.y;it&&(B.x&&(Hr=zt($p,y)),B.y&&(Fr=zt(gp,y)),M.ori==0?(wo=Hr,yo=Fr):(wo=Fr,yo=Hr),ye=B.left,Ee=B.top);let be=o.select=Re({show:!0,over:!0,left:0,width:0,top:0,height:0},e.select),xo=be.show?zt(hp,be.over?y:g):null;function Sl(i,c){if(be.show){for(let p in i)be[p]=i[p],p in Ur&&ke(xo,p,i[p]);c!==!1&&Ke("setSelect")}}o.setSelect=Sl;function ff(i){if(b[i].show)Ie&&Is(Me[i],oo);else if(Ie&&At(Me[i],oo),it){let p=mo?Rt[0]:Rt[i];p!=null&&pn(p,-10,-10,ee,O)}}function kn(i,c,p){Ir(i,{min:c,max:p})}function ln(i,c,p,m){c.focus!=null&&$f(i),c.show!=null&&b.forEach((v,w)=>{w>0&&(i==w||i==null)&&(v.show=c.show,ff(w),l==2?(kn(v.facets[0].scale,null,null),kn(v.facets[1].scale,null,null)):kn(v.scale,null,null),vo())}),p!==!1&&Ke("setSeries",i,c),m&&Yo("setSeries",o,i,c)}o.setSeries=ln;function df(i,c){Re(Q[i],c)}function pf(i,c){i.fill=le(i.fill||null),i.dir=ce(i.dir,-1),c=c??Q.length,Q.splice(c,0,i)}function mf(i){i==null?Q.length=0:Q.splice(i,1)}o.addBand=pf,o.setBand=df,o.delBand=mf;function hf(i,c){b[i].alpha=c,it&&Rt[i]!=null&&(Rt[i].style.opacity=c),Ie&&Me[i]&&(Me[i].style.opacity=c)}let $n,Tn,Un,ko={focus:!0};function $f(i){if(i!=Un){let c=i==null,p=on.alpha!=1;b.forEach((m,v)=>{if(l==1||v>0){let w=c||v==0||v==i;m._focus=c?null:w,p&&hf(v,w?1:on.alpha)}}),Un=i,p&&vo()}}Ie&&po&&at(dc,de,i=>{B._lock||(Bn(i),Un!=null&&ln(null,ko,!0,Ne.setSeries))});function rn(i,c,p){let m=x[c];p&&(i=i/fe-(m.ori==1?He:ve));let v=ee;m.ori==1&&(v=O,i=v-i),m.dir==-1&&(i=v-i);let w=m._min,S=m._max,k=i/v,E=w+(S-w)*k,P=m.distr;return P==3?No(10,E):P==4?Np(E,m.asinh):P==100?m.bwd(E):E}function gf(i,c){let p=rn(i,R,c);return Xt(p,t[0],We,Ge)}o.valToIdx=i=>Xt(i,t[0]),o.posToIdx=gf,o.posToVal=rn,o.valToPos=(i,c,p)=>x[c].ori==0?r(i,x[c],p?gt:ee,p?St:0):s(i,x[c],p?qt:O,p?Nt:0),o.setCursor=(i,c,p)=>{ye=i.left,Ee=i.top,jn(null,c,p)};function Ti(i,c){ke(xo,Lo,be.left=i),ke(xo,cl,be.width=c)}function Ci(i,c){ke(xo,"top",be.top=i),ke(xo,ul,be.height=c)}let Wo=M.ori==0?Ti:Ci,Go=M.ori==1?Ti:Ci;function _f(){if(Ie&&ne.live)for(let i=l==2?1:0;i<b.length;i++){if(i==0&&Dt)continue;let c=ne.values[i],p=0;for(let m in c)tn[i][p++].firstChild.nodeValue=c[m]}}function Br(i,c){if(i!=null&&(i.idxs?i.idxs.forEach((p,m)=>{me[m]=p}):Hp(i.idx)||me.fill(i.idx),ne.idx=me[0]),Ie&&ne.live){for(let p=0;p<b.length;p++)(p>0||l==1&&!Dt)&&vf(p,me[p]);_f()}Ot=!1,c!==!1&&Ke("setLegend")}o.setLegend=Br;function vf(i,c){let p=b[i],m=i==0&&G==2?Yt:t[i],v;Dt?v=p.values(o,i,c)??bn:(v=p.value(o,c==null?null:m[c],i,c),v=v==null?bn:{_:v}),ne.values[i]=v}function jn(i,c,p){xi=ye,ki=Ee,[ye,Ee]=B.move(o,ye,Ee),B.left=ye,B.top=Ee,it&&(wo&&pn(wo,Ue(ye),0,ee,O),yo&&pn(yo,0,Ue(Ee),ee,O));let m,v=We>Ge;$n=ge,Tn=null;let w=M.ori==0?ee:O,S=M.ori==1?ee:O;if(ye<0||Ze==0||v){m=B.idx=null;for(let k=0;k<b.length;k++){let E=Rt[k];E!=null&&pn(E,-10,-10,ee,O)}po&&ln(null,ko,!0,i==null&&Ne.setSeries),ne.live&&(me.fill(m),Ot=!0)}else{let k,E,P;l==1&&(k=M.ori==0?ye:Ee,E=rn(k,R),m=B.idx=Xt(E,t[0],We,Ge),P=D(t[0][m],M,w,0));let N=-10,H=-10,J=0,ue=0,ae=!0,oe="",Y="";for(let V=l==2?1:0;V<b.length;V++){let Se=b[V],Ae=me[V],Je=Ae==null?null:l==1?t[V][Ae]:t[V][1][Ae],he=B.dataIdx(o,V,m,E),Le=he==null?null:l==1?t[V][he]:t[V][1][he];if(Ot=Ot||Le!=Je||he!=Ae,me[V]=he,V>0&&Se.show){let xt=he==null?-10:he==m?P:D(l==1?t[0][he]:t[V][0][he],M,w,0),ct=Le==null?-10:K(Le,l==1?x[Se.scale]:x[Se.facets[1].scale],S,0);if(po&&Le!=null){let It=M.ori==1?ye:Ee,Kt=je(on.dist(o,V,he,ct,It));if(Kt<$n){let sn=on.bias;if(sn!=0){let kt=rn(It,Se.scale),Ht=Le>=0?1:-1,Jt=kt>=0?1:-1;Jt==Ht&&(Jt==1?sn==1?Le>=kt:Le<=kt:sn==1?Le<=kt:Le>=kt)&&($n=Kt,Tn=V)}else $n=Kt,Tn=V}}if(Ot||mo){let It,Kt;M.ori==0?(It=xt,Kt=ct):(It=ct,Kt=xt);let sn,kt,Ht,Jt,an,ut,Tt=!0,zn=ot.bbox;if(zn!=null){Tt=!1;let ft=zn(o,V);Ht=ft.left,Jt=ft.top,sn=ft.width,kt=ft.height}else Ht=It,Jt=Kt,sn=kt=ot.size(o,V);if(ut=ot.fill(o,V),an=ot.stroke(o,V),mo)V==Tn&&$n<=on.prox&&(N=Ht,H=Jt,J=sn,ue=kt,ae=Tt,oe=ut,Y=an);else{let ft=Rt[V];ft!=null&&(ho[V]=Ht,$o[V]=Jt,vc(ft,sn,kt,Tt),gc(ft,ut,an),pn(ft,Wt(Ht),Wt(Jt),ee,O))}}}}if(mo){let V=on.prox,Se=Un==null?$n<=V:$n>V||Tn!=Un;if(Ot||Se){let Ae=Rt[0];Ae!=null&&(ho[0]=N,$o[0]=H,vc(Ae,J,ue,ae),gc(Ae,oe,Y),pn(Ae,Wt(N),Wt(H),ee,O))}}}if(be.show&&xn)if(i!=null){let[k,E]=Ne.scales,[P,N]=Ne.match,[H,J]=i.cursor.sync.scales,ue=i.cursor.drag;if(qe=ue._x,Ye=ue._y,qe||Ye){let{left:ae,top:oe,width:Y,height:V}=i.select,Se=i.scales[H].ori,Ae=i.posToVal,Je,he,Le,xt,ct,It=k!=null&&P(k,H),Kt=E!=null&&N(E,J);It&&qe?(Se==0?(Je=ae,he=Y):(Je=oe,he=V),Le=x[k],xt=D(Ae(Je,H),Le,w,0),ct=D(Ae(Je+he,H),Le,w,0),Wo(en(xt,ct),je(ct-xt))):Wo(0,w),Kt&&Ye?(Se==1?(Je=ae,he=Y):(Je=oe,he=V),Le=x[E],xt=K(Ae(Je,J),Le,S,0),ct=K(Ae(Je+he,J),Le,S,0),Go(en(xt,ct),je(ct-xt))):Go(0,S)}else jr()}else{let k=je(xi-bi),E=je(ki-Si);if(M.ori==1){let J=k;k=E,E=J}qe=Xe.x&&k>=Xe.dist,Ye=Xe.y&&E>=Xe.dist;let P=Xe.uni;P!=null?qe&&Ye&&(qe=k>=P,Ye=E>=P,!qe&&!Ye&&(E>k?Ye=!0:qe=!0)):Xe.x&&Xe.y&&(qe||Ye)&&(qe=Ye=!0);let N,H;qe&&(M.ori==0?(N=bo,H=ye):(N=So,H=Ee),Wo(en(N,H),je(H-N)),Ye||Go(0,S)),Ye&&(M.ori==1?(N=bo,H=ye):(N=So,H=Ee),Go(en(N,H),je(H-N)),qe||Wo(0,w)),!qe&&!Ye&&(Wo(0,0),Go(0,0))}if(Xe._x=qe,Xe._y=Ye,i==null){if(p){if(Hi!=null){let[k,E]=Ne.scales;Ne.values[0]=k!=null?rn(M.ori==0?ye:Ee,k):null,Ne.values[1]=E!=null?rn(M.ori==1?ye:Ee,E):null}Yo(Ms,o,ye,Ee,ee,O,m)}if(po){let k=p&&Ne.setSeries,E=on.prox;Un==null?$n<=E&&ln(Tn,ko,!0,k):$n>E?ln(null,ko,!0,k):Tn!=Un&&ln(Tn,ko,!0,k)}}Ot&&(ne.idx=m,Br()),c!==!1&&Ke("setCursor")}let Cn=null;Object.defineProperty(o,"rect",{get(){return Cn==null&&qo(!1),Cn}});function qo(i=!1){i?Cn=null:(Cn=y.getBoundingClientRect(),Ke("syncRect",Cn))}function Ei(i,c,p,m,v,w,S){B._lock||xn&&i!=null&&i.movementX==0&&i.movementY==0||(Vr(i,c,p,m,v,w,S,!1,i!=null),i!=null?jn(null,!0,!0):jn(c,!0,!1))}function Vr(i,c,p,m,v,w,S,k,E){if(Cn==null&&qo(!1),Bn(i),i!=null)p=i.clientX-Cn.left,m=i.clientY-Cn.top;else{if(p<0||m<0){ye=-10,Ee=-10;return}let[P,N]=Ne.scales,H=c.cursor.sync,[J,ue]=H.values,[ae,oe]=H.scales,[Y,V]=Ne.match,Se=c.axes[0].side%2==1,Ae=M.ori==0?ee:O,Je=M.ori==1?ee:O,he=Se?w:v,Le=Se?v:w,xt=Se?m:p,ct=Se?p:m;if(ae!=null?p=Y(P,ae)?a(J,x[P],Ae,0):-10:p=Ae*(xt/he),oe!=null?m=V(N,oe)?a(ue,x[N],Je,0):-10:m=Je*(ct/Le),M.ori==1){let It=p;p=m,m=It}}E&&(c==null||c.cursor.event.type==Ms)&&((p<=1||p>=ee-1)&&(p=to(p,ee)),(m<=1||m>=O-1)&&(m=to(m,O))),k?(bi=p,Si=m,[bo,So]=B.move(o,p,m)):(ye=p,Ee=m)}let Ur={width:0,height:0,left:0,top:0};function jr(){Sl(Ur,!1)}let Mi,Ai,Li,Pi;function Di(i,c,p,m,v,w,S){xn=!0,qe=Ye=Xe._x=Xe._y=!1,Vr(i,c,p,m,v,w,S,!0,!1),i!=null&&(at(As,Os,Ni,!1),Yo(uc,o,bo,So,ee,O,null));let{left:k,top:E,width:P,height:N}=be;Mi=k,Ai=E,Li=P,Pi=N}function Ni(i,c,p,m,v,w,S){xn=Xe._x=Xe._y=!1,Vr(i,c,p,m,v,w,S,!1,!0);let{left:k,top:E,width:P,height:N}=be,H=P>0||N>0,J=Mi!=k||Ai!=E||Li!=P||Pi!=N;if(H&&J&&Sl(be),Xe.setScale&&H&&J){let ue=k,ae=P,oe=E,Y=N;if(M.ori==1&&(ue=E,ae=N,oe=k,Y=P),qe&&kn(R,rn(ue,R),rn(ue+ae,R)),Ye)for(let V in x){let Se=x[V];V!=R&&Se.from==null&&Se.min!=ge&&kn(V,rn(oe+Y,V),rn(oe,V))}jr()}else B.lock&&(B._lock=!B._lock,jn(c,!0,i!=null));i!=null&&(co(As,Os),Yo(As,o,ye,Ee,ee,O,null))}function wf(i,c,p,m,v,w,S){if(B._lock)return;Bn(i);let k=xn;if(xn){let E=!0,P=!0,N=10,H,J;M.ori==0?(H=qe,J=Ye):(H=Ye,J=qe),H&&J&&(E=ye<=N||ye>=ee-N,P=Ee<=N||Ee>=O-N),H&&E&&(ye=ye<bo?0:ee),J&&P&&(Ee=Ee<So?0:O),jn(null,!0,!0),xn=!1}ye=-10,Ee=-10,me.fill(null),jn(null,!0,!0),k&&(xn=k)}function Oi(i,c,p,m,v,w,S){B._lock||(Bn(i),kr(),jr(),i!=null&&Yo(pc,o,ye,Ee,ee,O,null))}function Ri(){A.forEach(eh),xr(o.width,o.height,!0)}lo(ar,Do,Ri);let To={};To.mousedown=Di,To.mousemove=Ei,To.mouseup=Ni,To.dblclick=Oi,To.setSeries=(i,c,p,m)=>{let v=Ne.match[2];p=v(o,c,p),p!=-1&&ln(p,m,!0,!1)},it&&(at(uc,y,Di),at(Ms,y,Ei),at(fc,y,i=>{Bn(i),qo(!1)}),at(dc,y,wf),at(pc,y,Oi),js.add(o),o.syncRect=qo);let xl=o.hooks=e.hooks||{};function Ke(i,c,p){Rr?zo.push([i,c,p]):i in xl&&xl[i].forEach(m=>{m.call(null,o,c,p)})}(e.plugins||[]).forEach(i=>{for(let c in i.hooks)xl[c]=(xl[c]||[]).concat(i.hooks[c])});let Ii=(i,c,p)=>p,Ne=Re({key:null,setSeries:!1,filters:{pub:xc,sub:xc},scales:[R,b[1]?b[1].scale:null],match:[kc,kc,Ii],values:[null,null]},B.sync);Ne.match.length==2&&Ne.match.push(Ii),B.sync=Ne;let Hi=Ne.key,zr=yu(Hi);function Yo(i,c,p,m,v,w,S){Ne.filters.pub(i,c,p,m,v,w,S)&&zr.pub(i,c,p,m,v,w,S)}zr.sub(o);function yf(i,c,p,m,v,w,S){Ne.filters.sub(i,c,p,m,v,w,S)&&To[i](null,c,p,m,v,w,S)}o.pub=yf;function bf(){zr.unsub(o),js.delete(o),On.clear(),Hs(ar,Do,Ri),d.remove(),de?.remove(),Ke("destroy")}o.destroy=bf;function Wr(){Ke("init",e,t),mi(t||e.data,!1),j[R]?Ir(R,j[R]):kr(),gl=be.show&&(be.width>0||be.height>0),Fn=Ot=!0,xr(e.width,e.height)}return b.forEach(di),A.forEach(Xu),n?n instanceof HTMLElement?(n.appendChild(d),Wr()):n(o,Wr):Wr(),o}ze.assign=Re;ze.fmtNum=Js;ze.rangeNum=cr;ze.rangeLog=dr;ze.rangeAsinh=Ys;ze.orient=so;ze.pxRatio=fe;ze.join=Wp;ze.fmtDate=Zs,ze.tzDate=nm;ze.sync=yu;{ze.addGap=Hm,ze.clipGaps=hr;let e=ze.paths={points:Cu};e.linear=Mu,e.stepped=Vm,e.bars=Um,e.spline=zm}var Nn=["handled","deferred","failed","rejected"],th=170,vr=24,nh=3,oh="12px system-ui, sans-serif";function Du({start:e,series:t}){let[n,o]=q(null),l=a=>Date.parse(e)+a*6e4,r=a=>n===null?vt(t[a]):t[a][n],s=Nn.every(a=>vt(t[a])===0);return f`<div class="chart">
    <dl class="stats">
      ${Nn.map(a=>f`<div><dt><span class="swatch ${a}" />${a}</dt><dd>${F(r(a))}</dd></div>`)}
    </dl>
    <p class="note">
      ${n===null?"Outcomes per minute":`Outcomes at ${Hl(l(n))}`}
      ${s&&": none in the last hour"}
    </p>
    <${rh} series=${t} timeOf=${l} onPoint=${o} />
    <${lh} deployments=${t.deployments} timeOf=${l} />
  </div>`}function Nu({series:e}){if(!e)return f`<svg class="sparkline" aria-hidden="true" />`;let t=Ru(e),n=(vr-2)/Math.max(1,...t.flat()),o=(s,a)=>s?`M${a+.5} ${vr}v${-Math.max(1,s*n)}`:"",l=e.deployments.map(({minute:s})=>`M${s+.5} 0V${vr}`),r=Nn.map((s,a)=>f`<path class=${s} d=${t[a].map(o).join("")} />`);return f`<svg
    class="sparkline"
    viewBox="0 0 ${e.handled.length} ${vr}"
    preserveAspectRatio="none"
    role="img"
    aria-label=${Ou(e)}
  >
    ${r.reverse()}
    <path class="deployment" d=${l.join("")} />
  </svg>`}function Ou(e){return`Last hour: ${Nn.map(n=>`${F(vt(e[n]))} ${n}`).join(", ")}, ${xe(e.deployments.length,"deployment")}`}function Ru(e){let t=e.handled.map(()=>0),n=(o,l)=>o>0?t[l]+=o:null;return Nn.map(o=>e[o].map(n))}function lh({deployments:e,timeOf:t}){if(e.length===0)return null;let n=e.toSorted((l,r)=>r.minute-l.minute).slice(0,nh),o=e.length-n.length;return f`<ul class="deployments" aria-label="Deployments">
    ${n.map(({minute:l,handler:r,version:s})=>f`<li>
        <span class="swatch deployment" />
        <${fn} name=${r} /> <${nt} digest=${s} />
        ${` deployed at ${Hl(t(l))}`}
      </li>`)}
    ${o>0&&f`<li>and ${xe(o,"earlier deployment")}</li>`}
  </ul>`}function rh({series:e,timeOf:t,onPoint:n}){let o=pt(),l=pt(),r=pt();return r.current=e.deployments,tt(()=>{let s=()=>({width:o.current.clientWidth,height:th});l.current=new ze({...s(),...sh(r,n)},null,o.current);let a=new ResizeObserver(()=>l.current.setSize(s()));a.observe(o.current);let u=matchMedia("(prefers-color-scheme: dark)");return u.onchange=()=>l.current.redraw(),()=>{a.disconnect(),u.onchange=null,l.current.destroy()}},[]),tt(()=>{let s=e.handled.map((a,u)=>t(u)/1e3);l.current.setData([s,...Ru(e).reverse()])},[e]),f`<div class="plot" ref=${o} role="img" aria-label=${Ou(e)} />`}function wr(e){return()=>getComputedStyle(document.documentElement).getPropertyValue(`--${e}`)}function sh(e,t){let n={stroke:wr("muted"),font:oh,ticks:{show:!1}},o={paths:ze.paths.bars({size:[.72]}),width:0,points:{show:!1}},l=Array.from({length:10},(r,s)=>[1,2,5].map(a=>a*10**s));return{padding:[10,12,0,0],legend:{show:!1},cursor:{y:!1,points:{show:!1},drag:{x:!1,y:!1}},scales:{x:{range:(r,s,a)=>[s-30,a+30]},y:{range:(r,s,a)=>[0,Math.max(4,a*1.05)]}},axes:[{...n,size:28,space:70,grid:{show:!1},values:(r,s)=>s.map(a=>Hl(a*1e3))},{...n,size:44,incrs:l.flat(),grid:{stroke:wr("border"),width:1},values:(r,s)=>s.map(ga)}],series:[{},...Nn.map(r=>({...o,fill:wr(r)})).reverse()],hooks:{setCursor:[r=>t(r.cursor.idx??null)],draw:[r=>e.current.forEach(({minute:s})=>ih(r,s))]}}}function ih(e,t){let{ctx:n,bbox:o}=e,l=e.valToPos(e.data[0][t],"x",!0),r=ze.pxRatio;n.save(),n.fillStyle=wr("text")(),n.fillRect(l-r/2,o.top,r,o.height),n.beginPath(),n.arc(l,o.top,3*r,0,2*Math.PI),n.fill(),n.restore()}var ah=1e4;function ri(e){let t=e&&Et("v1/activity",{subscriptions:e.join(",")});return Oe(t,{intervalMs:ah,keepsData:!0})}function yr({subscriptions:e}){let t=d=>!d.healthy+!Ao(d),n=e.toSorted((d,h)=>t(h)-t(d)),o=d=>[d.name,...un(d),d.condition],{rows:l,pager:r,search:s}=Kl(n,"subscriptions",o),a=ri(l.length>0?l.map(d=>d.name).sort():null);if(e.length===0)return f`<${Pe} title="Subscriptions">
      <${Be} title="No subscriptions">The operator adds them to the configuration file.<//>
    <//>`;let u=(e.length>1||s.value)&&f`<${Ln} ...${s} />`;return f`<${Pe} title="Subscriptions" tools=${u}>
    ${l.length===0?f`<${Be} title="No subscription matches" />`:f`<${rt}
            label="Subscriptions"
            columns=${uh(a.data)}
            rows=${l.flatMap(d=>[d,...ch(d)])}
            rowKey=${d=>d.name}
            isNested=${d=>d.isNested}
          />`}
    ${r}
    <div class="card-footer">
      <p class="note">
        The counts start at 0 when a host starts. Waiting is measured about once a minute.
      </p>
      <${dn} needs="operate" action="Pausing and resuming" />
    </div>
  <//>`}function ch(e){let{name:t,handler:n,handlers:o=[],unmatched:l}=e;if(!Vt(n))return[];let r=l>0?[...o,{unmatched:l}]:o,s=a=>({...a,name:`${t}/${a.handler??""}`,isNested:!0});return r.map(s)}function uh(e){let t=s=>({title:wt(s),kind:"number",cell:a=>f`<${Qt} value=${a[s]} />`}),n=s=>a=>({...a,cell:u=>s(u)?a.cell(u):null}),o=n(s=>!s.isNested),l=[{title:"State",cell:s=>f`<${dh} subscription=${s} />`},{title:"Rate",kind:"number",cell:s=>Fl(s.messages_per_second)}],r=[t("waiting"),{title:"Last hour",kind:"trend",cell:s=>f`<${Nu} series=${nr(e,s.name)} />`},{title:"Action",kind:"control",cell:s=>f`<${si} subscription=${s} />`}];return[{title:"Subscription",kind:"main",cell:s=>f`<${fh} row=${s} />`},...l.map(o),...Nn.map(t).map(n(s=>s.handler)),...r.map(o)]}function fh({row:e}){let{name:t,handler:n,unmatched:o,isNested:l}=e;if(!n)return f`<span class="muted">${F(o)} unmatched</span>`;let r=f`<${fn} name=${n} />`;if(l)return r;let s=Vt(n)?xe(un(e).length,"handler"):r;return f`<${I} value=${t} max=${140} />
    <div class="secondary">${s}</div>`}function dh({subscription:e}){let{healthy:t,condition:n,problem:o}=e,l=Ao(e)?"ok":t?"warning":"error";return f`<${Ut} level=${l}>${n}<//>
    ${o&&f`<div class="secondary problem">
        <${I} value=${o} max=${80} />
      </div>`}`}function ph({unconfirmed_hosts:e}){let t=e.join(", ")||"the other hosts";return{error:new Error(`the change is saved, but ${t} may go on as before`),title:"Not confirmed by all hosts"}}function si({subscription:e}){let[{isBusy:t,failure:n},o]=q({}),{name:l}=e,[r,s]=ks(e)?["resume","DELETE"]:["pause","PUT"],a=`${wt(r)} ${l}`,u=Ve(r,{},[l]);async function d(){o({isBusy:!0});try{let $=await Bt(s,Ct`v1/subscriptions/${l}/pause`);o({failure:$&&{...ph($),equivalent:u}})}catch($){o({failure:{error:$,title:`Can't ${r} ${l}`,equivalent:u}})}_n()}let h=()=>o({});return f`
    <${Z}
      kind="small"
      needs="operate"
      label=${a}
      hint=${u}
      isDisabled=${t}
      onClick=${d}
    >
      ${wt(r)}
    <//>
    ${n&&f`<${Xn} title=${n.title} onClose=${h}>
        <${De} error=${n.error} />
        <${lt} text=${n.equivalent} />
        <div class="dialog-actions"><${Z} onClick=${h}>Close<//></div>
      <//>`}
  `}var mh=[{title:"Limit",kind:"main",cell:e=>e.name},{title:"Allowed",cell:({allowed:e})=>e==="none"?"no limit":e},{title:"Used",kind:"long",cell:e=>f`<${_h} ...${e} />`},{title:"Times exceeded",kind:"number",cell:e=>f`<${Qt} value=${e.trips} />`}];function Iu({name:e,isShared:t}){let n=Oe(Mn(e),{intervalMs:Qn}),o=Oe(Ct`v1/tenants/${e.split("/")[0]}`,{intervalMs:Qn});return f`<${Pe} title="Usage and limits" tools=${f`<span class="muted">${t?"On this host only, since it started":"Since the host started"}</span>`}>
    ${o.data?.throttled&&f`<${we} level="warning">The tenant is throttled, because its calls wait too long.<//>`}
    <${yt} result=${n} what="the usage">
      ${r=>f`<${hh} handler=${r} tenant=${o.data} />`}
    <//>
  <//>`}function hh({handler:e,tenant:t}){let{usage:n,grants:o}=e,l=[["calls",F(n.calls)],["faults",F(vt(Object.values(n.faults)))],["processor time",`${F(n.cpu_seconds)} s`],["instances",F(n.instances)]],r=[...$h(e),...t?gh(t):[]];return f`
    <${Zn} kind="stats" rows=${l} />
    <${rt} label="Limits" columns=${mh} rows=${r} rowKey=${s=>s.name} />
    <p class="card-footer note">Grants: <${I} value=${o.join(", ")||"none"} /></p>
  `}function $h({limits:e,usage:t}){let n=r=>({allowed:e[r],trips:t.limit_trips[r]??0}),o=r=>`${cs(r/t.calls)} on average`,l=`longest ${cs(t.duration_peak_seconds)}`;return[{name:"Memory of an instance",...n("memory"),used:`${An(t.memory_peak_bytes)} at most`,share:t.memory_peak_bytes/va(e.memory??"")},{name:"Processor time of a call",...n("cpu"),used:t.calls>0&&o(t.cpu_seconds)},{name:"Duration of a call",...n("deadline"),used:t.calls>0&&`${o(t.duration_seconds)}, ${l}`},{name:"Concurrent calls",allowed:e.concurrency,used:`${xe(t.instances_peak,"instance")} at most`}]}function gh({limits:e,usage:t,running:n,waiting:o}){return[{name:"Concurrent calls of the tenant",allowed:e.concurrency,used:`${F(n)} now, ${F(o)} waiting`,share:n/e.concurrency},{name:"Message rate of the tenant",allowed:e.messages_rate},{name:"Log rate of the tenant",allowed:e.log_rate,used:`${xe(t.log_dropped,"line")} dropped`}]}function _h({name:e,used:t,share:n}){return t?f`<div class="used">
    ${Number.isFinite(n)&&f`<progress class=${n>=.9?"high":""} aria-label=${e} value=${n} />`}
    ${t}
  </div>`:f`<${Qt} />`}var vh=["deploy","rollback","canary-promoted"],wh=10,yh=7,bh=6e5;function Hu({name:e}){let t=Oe(`${Mn(e)}/versions`),n=Oe(`${Mn(e)}/rollout`),[o,l]=q(null),{desired:r,entries:s}=t.data??{};return f`
    ${r?.canary&&f`<${Th}
        desired=${r}
        entries=${s}
        counts=${n.data?.canary}
        onEnd=${()=>l(r.active)}
      />`}
    <${Pe} title="Versions" tools=${r?.active&&f`<${Sh} rollout=${n} />`}>
      <${xh} rollout=${n.data} />
      <${yt} result=${t} what="the versions">
        ${a=>f`<${kh} name=${e} ...${a} onChoose=${l} />`}
      <//>
    <//>
    ${o&&f`<${Eh}
        name=${e}
        digest=${o}
        history=${t.data}
        onClose=${()=>l(null)}
      />`}
  `}function ii(e){return e.findLast(t=>vh.includes(t.kind))}function br(e,t){return e.findLast(n=>n.digest===t)}function Fu(e,t){let n=br(e,t),o=Jn(t);if(n.is_rolled_back){let r=n.error?`This version failed as a canary: ${n.error}`:"This version was rolled back. Activating it may bring its problem back.";return{label:`Activate ${o} again`,warning:r}}let l=ii(e.filter(r=>r.digest===t));return!l||l.is_rolled_back?{label:`Activate ${o}`,warning:"This version was a canary, and was replaced before it was promoted."}:{label:`Roll back to ${o}`}}function Bu({commit:e}){let t=f`<${I} value=${e.slice(0,yh)} />`;return f`Git commit <code title=${e}>${t}</code>
    ${e.endsWith("-dirty")&&f`<br /> with uncommitted changes`}`}function Sh({rollout:{data:e,error:t}}){if(!e||t)return t&&f`<span class="muted">The rollout is unknown</span>`;let n=e.hosts.filter(l=>l.state==="running").length,o=e.has_all_hosts?"":"; other hosts may be missing";return f`<span class="muted">
    Runs on ${n} of ${xe(e.hosts.length,"host")}${o}
  </span>`}function xh({rollout:e}){if(!e?.desired.active)return null;let t=e.hosts.filter(o=>o.state!=="running"),n=[...t.map(({name:o,problem:l})=>`${o}: ${l??"hasn't loaded it yet"}`),...e.silent_hosts.map(o=>`${o} is silent, and may run an earlier version`)];return n.length===0?null:f`<${we} level=${t.some(o=>o.state==="failed")?"error":"info"}>
    ${n.map(o=>f`<p><${I} value=${o} max=${300} /></p>`)}
  <//>`}function kh({name:e,desired:t,entries:n,onChoose:o}){let{rows:l,pager:r}=jt(n.toReversed(),"versions",wh);if(n.length===0)return f`<${Be} title="No versions yet">Its messages wait for the first deployment.<//>
      <div class="card-footer"><${lt} text=${Ve("deploy",{handler:e})} /></div>`;let s=$=>$===ii(n)?f`<${Ut} level="ok">active<//>`:t.canary&&$.number===t.number?f`<${Ut} level="info">canary<//>`:$.is_rolled_back?f`<${Ut} level="error">rolled back<//>`:$.kind==="canary-started"&&$===br(n,$.digest)?f`<${Ut} level="warning">not promoted<//>`:null;return f`
    <${rt} label="Versions" columns=${[{title:"Version",kind:"main id",cell:$=>f`<${nt} digest=${$.digest} /> ${s($)}
    ${$.commit&&f`<div class="secondary"><${Bu} commit=${$.commit} /></div>`}`},{title:"Number",kind:"number",cell:$=>$.number},{title:"Time",cell:$=>f`<${mt} value=${$.at} />`},{title:"Author",kind:"name",cell:$=>f`<${I} value=${$.author} />`},{title:"Change",kind:"long",cell:({kind:$,error:_})=>f`${$.replaceAll("-"," ")}
    ${_&&f`<div class="secondary">
        <${I} value=${_.split(`
`)[0]} max=${200} />
      </div>`}`},{title:"Action",kind:"control",cell:$=>{if($.digest===t.active||$.digest===t.canary?.digest||$!==br(n,$.digest))return null;let{label:g,warning:y}=Fu(n,$.digest);return f`<${Z}
      kind=${y?"small danger":"small"}
      needs="deploy"
      onClick=${()=>o($.digest)}
    >
      ${g}
    <//>`}}]} rows=${l} rowKey=${$=>$.number} />
    ${r}
    <div class="card-footer"><${dn} needs="deploy" action="Changing the version" /></div>
  `}function Th({desired:{active:e,canary:t},entries:n,counts:o,onEnd:l}){let{percent:r,min_messages:s,min_seconds:a}=t.plan,{succeeded:u=0,failed:d=0,inconclusive:h=0,first_failure:$}=o??{},_=(Date.now()-Date.parse(t.started_at))/1e3,g=ii(n),y=[["handled",F(u)],["failed",F(d)],["inconclusive",F(h)]],C=`${F(u)} of ${xe(s,"message")}`,T=(b,A,x)=>f`<label class="goal">${b}<progress max=${x||1} value=${x?A:1} /></label>`,L=f`<${Z} kind="small" needs="deploy" onClick=${l}>Abort canary<//>`;return f`<${Pe} title="Canary" tools=${L}>
    <div class="comparison">
      <div class="stack tight">
        <h3>Active version <${nt} digest=${e} /></h3>
        <p>
          Gets ${100-r}% of the messages, and each one that the canary doesn't acknowledge.
        </p>
        ${g&&f`<p class="muted">
            Since <${mt} value=${g.at} />, by <${I} value=${g.author} />
          </p>`}
      </div>
      <div class="stack tight">
        <h3>Canary <${nt} digest=${t.digest} /></h3>
        <p>Gets ${r}% of the messages. It is promoted when it has reached both goals.</p>
        ${o&&f`<${Zn} kind="stats" rows=${y} />`}
        ${o&&T(C,u,s)}
        ${T(`${cn(_)} of ${cn(a)}`,_,a)}
        ${$&&f`<${we} level="warning">
            <strong>First failure:</strong> <${I} value=${$.error} max=${600} />
          <//>`}
      </div>
    </div>
  <//>`}function Ch(e,t){return t===null?`The setting ${e} is unset, as it was then.`:`The setting ${e} is back to "${t}".`}function Eh({name:e,digest:t,history:n,onClose:o}){let[{isBusy:l,result:r,error:s},a]=q({}),[{desired:u,entries:d}]=q(n),h=br(d,t),$=h.is_rolled_back,_=t===u.active,{label:g,warning:y}=_?{label:"Abort canary"}:Fu(d,t),C=s?.isTemporary?"Not confirmed; check the versions":"The host refused it";async function T(){a({isBusy:!0});try{let x={body:{version:t,expected_number:u.number,force:$},timeoutMs:bh};a({result:await Bt("POST",`${Mn(e)}/rollback`,x)})}catch(A){a({error:A})}_n()}let L=f`<${nt} digest=${t} />`,b=`${e}: ${g}`;return r?f`<${Xn} title=${b} onClose=${o}>
      <p class="lead" role="status">
        <${vn} level="ok" /><span>Version ${L} is active.</span>
      </p>
      ${Object.entries(r.settings).map(([A,x])=>f`<p>
            <${I} value=${Ch(A,x)} max=${340} />
          </p>`)}
      ${r.warnings.map(A=>f`<${we} level="warning"><${I} value=${A} max=${600} /><//>`)}
      <p class="muted">The list of versions shows how many hosts run it.</p>
      <div class="dialog-actions"><${Z} onClick=${o}>Close<//></div>
    <//>`:f`<${Xn} title=${b} onClose=${o}>
    <p>
      ${_?f`Version ${L} gets all messages.`:f`Version ${L} replaces <${nt} digest=${u.active} /> on all hosts.`}
      ${u.canary&&" The canary ends."}
      ${!_&&" If it ran before, it gets the settings that it had then."}
      ${" Running calls finish first. Secrets stay the same."}
    </p>
    ${h.commit&&f`<p><${Bu} commit=${h.commit} /></p>`}
    ${y&&f`<${we} level="warning"><${I} value=${y} max=${340} /><//>`}
    <${De} error=${s} title=${C} />
    ${l&&f`<p role="status">The host checks the version…</p>`}
    <${lt} text=${Ve("rollback",{handler:e,force:$},[Jn(t)])} />
    <div class="dialog-actions">
      <${Z} onClick=${o}>${l?"Close":"Cancel"}<//>
      <${Z}
        kind=${y?"primary danger":"primary"}
        isDisabled=${l||s?.status===409}
        onClick=${T}
      >
        ${g}
      <//>
    </div>
  <//>`}function Vu({name:e,status:t}){let n=t.handlers.find(l=>l.name===e),o=f`<${I} value=${e} max=${140} />`;return f`
    <${Mt}
      title=${n?e:"Unknown handler"}
      heading=${o}
      parents=${[["Handlers",se.handlers]]}
      subtitle=${n&&f`<${Mh} handler=${n} />`}
    >
      ${n&&f`<a class="button" href=${se.groups({handler:e})}>Show dead letters</a>`}
    <//>
    ${n?f`<${Ah} handler=${n} status=${t} />`:f`<div class="card">
            <${Be} title="Unknown handler">
              This host doesn't have it, or your token can't see it.
            <//>
          </div>`}
  `}function Mh({handler:e}){let{digest:t,compiling:n}=e;return f`
    <${Cs} handler=${e} />
    ${t&&f` Version <${nt} digest=${t} />`}
    ${n&&f` · compiling <${nt} digest=${n} />`}
  `}function Ah({handler:e,status:t}){let{name:n,component:o,problem:l,canary_error:r}=e,s=t.subscriptions.filter(a=>un(a).includes(n));return f`
    ${l&&f`<${we} level="error"><${I} value=${l} /><//>`}
    ${r&&f`<${we} level="warning">
        <strong>The canary was rolled back:</strong> <${I} value=${r} />
      <//>`}
    ${o?f`<${we}>
            This handler runs the file <code><${I} value=${o} /></code>, so it has no
            history. To deploy or roll back, the operator replaces that file.
          <//>`:f`<${Hu} name=${n} />`}
    ${s.length>0&&f`<${yr} subscriptions=${s} />`}
    <${sc} handler=${e} />
    <${Iu} name=${n} isShared=${t.hosts?.length>1} />
  `}var ai=5,Lh=25,Ph=[{title:"Host",kind:"main",cell:e=>f`<${I} value=${e.name} />`},{title:"State",cell:e=>f`<${Vh} host=${e} />`},{title:"Version",cell:e=>f`<${I} value=${e.version} />`},{title:"Configuration",cell:e=>f`<${nt} digest=${e.configuration_digest} />`},{title:"Problems",kind:"long",cell:e=>f`<${Uh} host=${e} />`}];function Uu({status:e,summary:t}){let{subscriptions:n,workers:o,hosts:l=[]}=e.data,r=ri(ec(n)),s=tc(t.data),a=nc(n),u=gn(()=>Xa(e.data,t.data,r.data),[e.data,t.data,r.data]),d=Math.max(1,l.filter(_=>!_.is_silent).length),h=vt(n.map(_=>_.messages_per_second)),$=f`<span class="muted">${xe(d,"host")} · ${Fl(h)}</span>`;return f`
    <${Dh}
      total=${u.length}
      level=${u[0]?.level}
      sources=${[e,t,r]}
      isCertain=${s.length===0&&a.length===0}
    />
    ${u.length===0&&s.length>0&&f`<${Oh} names=${s} />`}
    ${o?.warnings.map(_=>f`<${Rh} text=${_} />`)}
    ${!e.error&&f`<${De} error=${t.error} title="Can't check the dead letters" />`}
    ${u.length>0&&f`<${Ih} items=${u} />`}
    <${Pe} title="Last hour" tools=${$}>
      <${yt} result=${r} what="the last hour">
        ${({start:_,total:g})=>f`<${Du} start=${_} series=${g} />`}
      <//>
    <//>
    <${yr} subscriptions=${n} />
    ${a.length>0&&f`<${Fh} warnings=${a} />`}
    ${l.length>1&&f`<${Bh} hosts=${l} />`}
  `}function Dh({total:e,level:t,sources:n,isCertain:o}){Vl();let l=Nh(e,t,n,o);return nl(e>0?`(${F(e)}) Overview`:"Overview"),f`<div class="headline ${l.level}" aria-live="polite">
    <${vn} level=${l.level} />
    <h1 tabindex="-1">${l.text}</h1>
  </div>`}function Nh(e,t,n,o){return e>0?{level:t,text:`${xe(e,"thing needs","things need")} attention`}:n.every(ka)?{level:"ok",text:o?"Everything is all right":"No known problems"}:{level:"unknown",text:n.some(r=>r.error)?"The current state is unknown":"Checking\u2026"}}function Oh({names:e}){return f`<p class="muted">
    <${I} value=${e.join(", ")} max=${140} /> didn't report a number of dead letters.
    ${" "}<a href=${se.groups()}>A scan finds any that the host doesn't know.</a>
  </p>`}function Rh({text:e}){return f`<p><${I} value=${wt(e)} max=${300} />.</p>`}function Ih({items:e}){let[t,n]=q(ai),o=e.length-t;return f`<section class="card" aria-label="Needs attention">
    <ul class="rows">
      ${e.slice(0,t).map(l=>f`<${Hh} key=${l.key} item=${l} />`)}
    </ul>
    ${o>0&&f`<div class="pager">
        <span class="grow muted">and ${F(o)} more</span>
        <${Z} kind="small" onClick=${()=>n(t+Lh)}>Show more<//>
      </div>`}
  </section>`}function Hh({item:{level:e,subject:t,text:n,detail:o,link:l,command:r,resume:s}}){return f`<li>
    <${vn} level=${e} />
    <p class="grow">
      <strong><${I} value=${t} max=${140} /></strong> ${n}
      ${o&&f`: <span class="muted"><${I} value=${o} max=${300} /></span>`}
    </p>
    ${l&&f`<a class="button small" href=${l.href}>${l.label}</a>`}
    ${r&&f`<${lt} text=${r} />`}
    ${s&&f`<${si} subscription=${s} />`}
  </li>`}function Fh({warnings:e}){let{rows:t,pager:n}=jt(e,"warnings"),o=l=>f`<li key=${l}>
      <${vn} level="warning" />
      <p class="grow"><${I} value=${l} max=${1e3} /></p>
    </li>`;return f`<${Pe} title="Warnings about queues">
    <ul class="rows">
      ${t.map(o)}
    </ul>
    ${n}
  <//>`}function Bh({hosts:e}){let{rows:t,pager:n}=jt(e,"hosts");return f`<${Pe} title="Hosts">
    <${rt} label="Hosts" columns=${Ph} rows=${t} rowKey=${l=>e.indexOf(l)} />
    ${n}
  <//>`}function Vh({host:e}){return e.is_silent?f`<${Ut} level="error">silent for ${cn(e.last_seen_seconds)}<//>`:f`<${Ut} level="ok">running<//>
    ${e.is_this_host&&f` <span class="muted">this host</span>`}`}function Uh({host:{problems:e}}){if(e.length===0)return f`<span class="muted">none</span>`;let t=({text:o})=>f`<p><${I} value=${o} max=${300} /></p>`,n=e.length-ai;return f`
    ${e.slice(0,ai).map(t)}
    ${n>0&&f`<p class="muted">and ${F(n)} more</p>`}
  `}var ju="The host doesn't accept this token.";function zu({reason:e}){let[t,n]=q({}),o=t.problem??e;async function l(r){r.preventDefault();let s=r.target.elements.token.value.trim();if(!/^[ -~]+$/.test(s))return n({problem:ju});n({isBusy:!0});try{await Bt("GET","v1/caller",{token:s}),Rl(s)}catch(a){n({problem:a.status===401?ju:a.message})}}return f`<${Wu} title="Sign in">
    <${De} error=${o&&{message:o}} />
    <p>Run this command to sign in:</p>
    <${lt} text="pumphouse ui" />
    <form onSubmit=${l}>
      <p>Or paste a token. Only this tab keeps it.</p>
      <label class="field">
        Token
        <input name="token" type="password" autocomplete="off" required />
      </label>
      <${Z} type="submit" kind="primary" isDisabled=${t.isBusy}>Sign in<//>
    </form>
  <//>`}function ci({error:e}){return f`<${Wu} title="Connecting…" kind=${e?"":"loading"}>
    ${e&&f`<${De} error=${e} />
      <p>The page keeps trying.</p>
      <${Z} onClick=${()=>Yn()}>Sign out<//>`}
  <//>`}function Wu({title:e,kind:t="",children:n}){return nl(e),f`<main class="panel ${t}">
    <span class="brand"><img src="ui/icon.svg" alt="" width="28" height="28" />Pumphouse</span>
    <div class="card">
      <h1 tabindex="-1">${e}</h1>
      ${n}
    </div>
  </main>`}var jh="This link has expired or was already used. Run the command again.";function zh(){let{token:e,reason:t}=ma();return Wh()?f`<${ci} />`:e?f`<${Gh} key=${e} />`:f`<${zu} reason=${t} />`}function Wh(){let[e,t]=q(fs);return tt(()=>{addEventListener("hashchange",()=>{let n=fs();n!==null&&t(n)})},[]),tt(()=>{if(e===null)return;let n=o=>o.status===401?jh:`Can't sign in: ${o.message}`;Bt("POST","v1/sign-in",{body:{code:e},token:null}).then(({token:o})=>Rl(o),o=>{Zo()||Yn(n(o))}).finally(()=>t(null))},[e]),e!==null}function Gh(){let e=Oe("v1/caller",{intervalMs:null}),t=Oe("status"),n=Oe("v1/dead-letters/summary",{intervalMs:Qn}),o=Ta(),l=!!(e.data&&t.data);return qh(o.path),l?f`<${rs.Provider} value=${e.data}>
    <${Yh} caller=${e.data} section=${o.segments[0]} total=${n.data?.total} />
    <main class=${t.error?"stale":""}>
      ${t.error&&f`<${Kh} status=${t} />`}
      <${Jh} key=${o.path} route=${o} status=${t} summary=${n} />
    </main>
  <//>`:f`<${ci} error=${e.error??t.error} />`}function qh(e){let t=pt(e);dt(()=>{t.current!==e&&(t.current=e,scrollTo(0,0),Kn())},[e])}function Yh({caller:e,section:t,total:n}){let o=r=>t===r?"page":void 0,l=r=>{r.preventDefault(),Kn()};return f`<header>
    <a class="skip button" href=${location.hash||se.overview} onClick=${l}>
      Skip to content
    </a>
    <span class="brand"><img src="ui/icon.svg" alt="" width="22" height="22" />Pumphouse</span>
    <nav aria-label="Main">
      <a href=${se.overview} aria-current=${o(void 0)}>Overview</a>
      <a href=${se.groups()} aria-current=${o("dead-letters")}>
        Dead letters ${n>0&&f`<span class="counter">${F(n)}</span>`}
      </a>
      <a href=${se.handlers} aria-current=${o("handlers")}>Handlers</a>
    </nav>
    <span class="caller"><${I} value=${e.name} />${e.tenant&&` \xB7 ${e.role}`}</span>
    <${Z} kind="quiet small" onClick=${()=>Yn()}>Sign out<//>
  </header>`}function Kh({status:{error:e,updatedAt:t}}){Vl();let n=cn((Date.now()-t)/1e3);return f`<div class="banner">
    <${we} level="warning">
      <span role="alert">
        <strong>Connection lost:</strong> <${I} value=${e.message} />.
      </span>
      ${` The data is ${n} old. The page keeps trying.`}
    <//>
  </div>`}function Jh({route:e,status:t,summary:n}){let[o]=ua(s=>console.error(s)),[l,...r]=e.segments;return o?f`<${Mt} title="This view has failed" />
      <${De}
        error=${o}
        title="Reload the page, or use the commands. The error was"
      />`:l?l==="dead-letters"&&r.length<=1?f`<${Ka} page=${r[0]} query=${e.query} status=${t.data} />`:l==="handlers"&&r.length===0?f`<${lc} status=${t.data} />`:l==="handlers"?f`<${Vu} name=${r.join("/")} status=${t.data} />`:f`<${Mt} title="Page not found" />
    <p><a href=${se.overview}>Go to the overview</a></p>`:f`<${Uu} status=${t} summary=${n} />`}ha();Zi(f`<${zh} />`,document.getElementById("app"));
